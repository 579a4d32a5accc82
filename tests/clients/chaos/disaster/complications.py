"""The circumstances of the resolver's first run after a disaster."""
from dataclasses import dataclass


@dataclass(frozen=True)
class Complication:
    """The service and the database in question are those in which the partial commit has taken effect."""

    name: str
    is_down: bool = False
    omits_database: bool = False
    omitted_flag: str = None

    @property
    def is_complete(self):
        """Whether the resolver has all the evidence, and may therefore roll back."""
        return not self.omits_database and not self.omitted_flag


COMPLICATIONS = (
    Complication("none"),
    Complication("service_down", is_down=True),
    Complication("database_omitted", is_down=True, omits_database=True, omitted_flag="--all-resources"),
    Complication("database_forgotten", omits_database=True),  # The service's session contradicts --all-resources.
    Complication("restart_unconfirmed", omitted_flag="--participants-restarted"),
)

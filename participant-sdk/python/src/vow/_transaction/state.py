"""The states of an attempt."""

from __future__ import annotations

import enum

from .._errors import Outcome


class State(enum.Enum):
    """The progress of an attempt. Only the thread that ends the attempt changes it.

        ACTIVE ──▶ PREPARING ──▶ IN_DOUBT ──▶ VOTED, COMMITTED or ROLLED_BACK
           │           │                                               │
           └───────────┴───────▶ ABORTED ───▶ CONTRADICTED ◀───────────┘

    From                  To                      Function
    ACTIVE                PREPARING               Attempt._stop_work
    ACTIVE, PREPARING     ABORTED                 Attempt._stop_unvoted
    PREPARING             RESPONDED               Participant._respond_first
    RESPONDED             ABORTED                 Attempt._stop_unvoted
    PREPARING, RESPONDED  IN_DOUBT                Attempt._vote
    IN_DOUBT              COMMITTED, ROLLED_BACK  Attempt._record_verdict
    IN_DOUBT              VOTED                   Participant._record_acceptance
    ABORTED, ROLLED_BACK  CONTRADICTED            Initiator._record_contradiction

    An interrupt repeats the request of IN_DOUBT, so a verdict can also follow an earlier response. An attempt that
    ends as IN_DOUBT or VOTED leaves its prepared branches to the coordinator's commands and to recovery.
    """

    ACTIVE = enum.auto()  # accepts work
    PREPARING = enum.auto()  # rejects work; any failure still rolls back
    RESPONDED = enum.auto()  # as PREPARING, but a called service has already listed its branches in its response
    ABORTED = enum.auto()  # rolled back by this process
    IN_DOUBT = enum.auto()  # the initiator's commit request, or a called service's vote, may have been sent
    VOTED = enum.auto()  # the votes of a called service are accepted, and its caller decides
    COMMITTED = enum.auto()  # by a verdict, or because there was nothing to commit
    ROLLED_BACK = enum.auto()  # by a verdict
    CONTRADICTED = enum.auto()  # another process has committed the registered transaction that this one rolled back

    @property
    def may_abort(self) -> bool:
        """True if this process can roll back without a verdict."""
        return self in (State.ACTIVE, State.PREPARING, State.RESPONDED, State.ABORTED)

    @property
    def outcome(self) -> Outcome | None:
        """The state as the application sees it."""
        return _OUTCOMES[self]


_OUTCOMES: dict[State, Outcome | None] = {
    State.ACTIVE: None,
    State.PREPARING: None,
    State.RESPONDED: "unknown",
    State.ABORTED: "rolled_back",
    State.IN_DOUBT: "unknown",
    State.VOTED: "unknown",
    State.COMMITTED: "committed",
    State.ROLLED_BACK: "rolled_back",
    State.CONTRADICTED: "unknown",
}

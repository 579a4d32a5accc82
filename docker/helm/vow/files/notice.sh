# shellcheck shell=bash disable=SC2154  # the template vow.script sets the variables
# Announces an earlier cluster before an installation. With --atomic, Helm deletes the log of a failed setup Job.

has_earlier_cluster || exit 0
echo "The claim $backup_claim belongs to cluster $(recorded_cluster), so this installation creates no new cluster."
echo "If the installation fails with unready nodes, check whether that cluster has lost its volumes."
explain_restore

"""Adds the lost leases of Kubernetes controllers to an audit, or makes an audit of them alone."""

from __future__ import annotations

import dataclasses
from collections.abc import Sequence

from electionlab.tools.audit.etcd_meanwhile import EtcdHistory
from electionlab.tools.audit.files import LogFile
from electionlab.tools.audit.lease_losses import CONTROLLERS, headline_of, lease_losses, steps_for
from electionlab.tools.audit.result import Audit
from electionlab.tools.audit.timeline import ClusterLog
from electionlab.tools.logs.formats import ETCD
from electionlab.tools.logs.scan import Log


def of_servers(logs: Sequence[Log]) -> list[Log]:
    """Returns the logs that a server wrote. In that of k3s, controllers write too."""
    return [
        log
        for log in logs
        if not log.leases.count or ETCD in log.events or any(log.events.values())
    ]


def with_lease_losses(audit: Audit, record: ClusterLog | None, logs: Sequence[Log]) -> Audit:
    """Returns the audit of a cluster together with the leases that were lost in ``logs``."""
    if not any(log.leases.count for log in logs):
        return audit
    etcd = None
    if record and record.form is ETCD:
        etcd = EtcdHistory(audit, record, logs)
    losses, notes, doubt = lease_losses(logs, etcd)
    if record and doubt:
        notes.insert(0, f"{headline_of(losses, doubt)}.")
    return dataclasses.replace(
        audit,
        lease_losses=losses,
        doubt=audit.doubt if record else doubt,
        notes=(*audit.notes, *notes),
        next_steps=(*steps_for(losses), *audit.next_steps),
    )


def audit_of_controllers(
    logs: Sequence[Log], files: tuple[LogFile, ...], notes: Sequence[str]
) -> Audit:
    """Returns the audit of logs that only controllers wrote."""
    audit = Audit(
        system=CONTROLLERS,
        members=(),
        changes=(),
        election_timeout_ms=0.0,
        heartbeat_ms=0.0,
        settings_source="none",
        notes=tuple(notes),
        files=files,
        leaderless=None,
        doubt="",
        warning_signs=(),
        next_steps=(),
        _views=None,
    )
    return with_lease_losses(audit, None, logs)

"""Exercises for notebook 21: design a better timeout."""

from __future__ import annotations

from electionlab.exercises import Judgement, exercise, forms, right, rounds, takes, too, wrong
from electionlab.experiments import leader_crash
from electionlab.model.network import Network
from electionlab.protocols.catalog import PROTOCOLS, Protocol
from electionlab.sweeps.run import sweep

_TRIALS, _MAX_LATE_SHARE = 4000, 0.01
#: For each network, its range of one-way delays and the time that a failover may take, in ms.
_GOALS = {"fast": ((5, 15), 420), "slow": ((30, 90), 2000)}


@exercise("""
    21.1: a number of hours

    A computer runs 500,000 plain trials a second. To estimate a probability with a standard error
    of 5%, it must see the event 400 times. How many hours does that take if the probability is one
    in a billion?

    - first count the trials that are needed for one such event.
    - 400 billion trials are needed, and an hour has 3,600 seconds.
""")
@takes(forms.number())
def _judge_hours(answer: float) -> Judgement:
    events_an_hour = 500_000 * 3600 * 1e-9
    if rounds(answer, 400 / events_an_hour):
        return right("that is nine days, and splitting needs seconds.")
    return wrong(
        f"{too(answer, 400 / events_an_hour)} In that time, the expected number of events is "
        f"{answer * events_an_hour:,.1f}."
    )


@exercise("""
    21.2: a protocol such as plain.replace(candidate_timeout_ms=(40, 80))

    Change only the `candidate_timeout_ms` of `plain`, so that it works on two networks that lose 1%
    of the messages. With delays of 5 to 15 ms, 99% of the failovers must end within 420 ms. With
    delays of 30 to 90 ms, 99% must end within 2 s.

    - a list of ranges gives each attempt its own timeout, and its last entry repeats.
    - begin with a short range, and end with one that is longer than the slow round trip.
""")
@takes(forms.protocol("raft", 5))
def _judge_backoff(answer: Protocol) -> Judgement:
    plain = PROTOCOLS["raft"](5, election_timeout_ms=(200, 350))
    if answer.replace(candidate_timeout_ms=[]) != plain:
        raise ValueError(f"apart from candidate_timeout_ms, the protocol must be {plain!r}")
    for name, (delay_ms, limit_ms) in _GOALS.items():
        trials = sweep(
            answer,
            network=Network(one_way_delay_ms=delay_ms, loss_probability=0.01),
            experiment=leader_crash(horizon_ms=limit_ms),
            trials=_TRIALS,
            progress=False,
        )
        late = trials.column("censored")
        if late.mean() > _MAX_LATE_SHARE:
            trial = int(trials.column("trial")[late.argmax()])
            why = (
                f"on the {name} network, {late.mean():.1%} of {_TRIALS:,} failovers take longer "
                f"than {limit_ms} ms, such as trial {trial}."
            )
            return wrong(why, trials.cluster(trial=trial))
    return right("the first retry is quick, and a later one waits long enough for slow votes.")

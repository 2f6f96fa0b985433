"""Waits until a cluster says that it has settled. Every fixture of a cluster uses this."""

import time


def why_unsettled(status, names):
    active = {each["node"] for each in status["members"] if each["state"] == "active" and (each["linked"] or each["self"])}
    if active != names:
        return [f"the active members are {sorted(active)}"]
    if "settled" in status:
        return status["unsettled"]
    # Releases up to e8d8298, from which upgrades start, tell only what the node itself has left to do.
    left = {"not ready": not status["ready"], "moving": status["moving"], "offline": status.get("offline"),
            "at risk": len(names) > 1 and status.get("at_risk"),
            "no share": any(each["node"] in names and not each["partitions"] for each in status["members"])}
    return [what for what, holds in left.items() if holds]


def wait_settled(status_of, names, seconds):
    """Until exactly these nodes are the active members, and each says so. status_of(name): `cluster status`, or nothing while it starts."""
    def first_reason():
        for name in names:
            status = status_of(name)
            if why := why_unsettled(status, set(names)) if status else ["no status"]:
                return f"{name}: {'; '.join(why)}"
        return None

    deadline = time.monotonic() + seconds
    while reason := first_reason():
        assert time.monotonic() < deadline, f"{sorted(names)} have not settled within {seconds} s; {reason}"
        time.sleep(0.1)

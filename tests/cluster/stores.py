"""Faults of a node's data directory, and restarts of several nodes. Each returns a fault, as those of faults.py."""

import asyncio
import shutil
import subprocess

from faults import fault
from lasting import disks
from mqtt_client import DEADLINE
from support.broker import wait_until


def wait_evicted(nodes, name):
    wait_until(lambda: nodes.state()["nodes"][name]["state"] == "away", DEADLINE, f"{name} is evicted")


def steps(text, *all_steps, machines=1):
    """Each step is a function of the nodes, or None: every publisher is answered."""
    async def body(world):
        for step in all_steps:
            await (world.answered() if step is None else world.outside(lambda step=step: step(world.broker)))
    return fault(text, body, machines)


def damage(name, repair):
    def harm(nodes):
        command = nodes.nodes[name].command
        nodes.drain(name)
        tables = list((nodes.folder / name / "db").glob("*.sst"))
        assert tables
        for table in tables:
            with table.open("r+b") as file:
                file.seek(10)
                file.write(b"damaged!")
        run = [*command, *(["--repair"] if repair else [])]
        subprocess.run(run, timeout=2 * DEADLINE, capture_output=True, check=repair)
        nodes.start(name)
    return steps(f"the table files of {name} are damaged{', and repaired' if repair else ''}", harm)


def photograph(name):
    def step(nodes):
        nodes.suspend(name)
        shutil.copytree(nodes.folder / name, nodes.folder / "snapshot")
        nodes.resume(name)
    return step


def put_back(nodes, name):
    nodes.kill(name, lose_disk=True)
    (nodes.folder / "snapshot").rename(nodes.folder / name)


def revert(name, evicted):
    def harm(nodes):
        put_back(nodes, name)
        if evicted:
            wait_evicted(nodes, name)
        nodes.start(name)
    text = f"{name} comes back on an old snapshot of its volume, {'after its eviction' if evicted else 'at once'}"
    return steps(text, photograph(name), None, None, harm)


def other_shards(name):
    def restart(shards):
        def step(nodes):
            nodes.drain(name)
            nodes.start(name, shards=shards)
            nodes.wait_balanced()
        return step
    return steps(f"{name} restarts with 1, 3 and 2 shards", restart(1), None, restart(3), None, restart(2))


def restart_beside_a_full_disk(name, full):
    def harm(nodes):
        with disks([full], "full")(nodes):
            wait_evicted(nodes, full)
            nodes.drain(name)
            nodes.start(name)
            nodes.wait_active(name)
    return steps(f"the disk of {full} is full, and {name} is restarted", harm, machines=2)


def start_all(names):
    def step(nodes):
        for name in names:
            nodes.start(name)
    return step


def kill_all(names):
    def step(nodes):
        for name in names:
            nodes.suspend(name)
        for name in names:
            nodes.kill(name)
    return step


def kill_together(names):
    def evicted(nodes):
        for name in names:
            wait_evicted(nodes, name)
    return steps(f"{'+'.join(names)} are killed, and start together", kill_all(names), evicted, start_all(names), machines=len(names))


def stop_all_start_two(last, others, in_turn):
    async def body(world):
        nodes = world.broker
        if in_turn:
            for name in (*others, last):
                await world.outside(lambda name=name: nodes.drain(name))
        else:
            await asyncio.gather(*(world.outside(lambda name=name: nodes.drain(name)) for name in (*others, last)))
        await world.outside(lambda: start_all(others)(nodes))
        await world.outside(lambda: [nodes.wait_active(name) for name in others])
        await world.outside(lambda: nodes.start(last))
    text = f"all are stopped {'in turn' if in_turn else 'at once'}, and {last} starts when the others are active"
    return fault(text, body, machines=len(others) + 1)


def kill_all_and_revert(name, others):
    def harm(nodes):
        nodes.suspend(name)
        kill_all(others)(nodes)
        put_back(nodes, name)
    return steps(f"all are killed, and {name} starts with them on an old snapshot", photograph(name), None, None, harm,
                 start_all([name, *others]), machines=len(others) + 1)

"""The crash test: the clients and the checker of tests/checked_load, and a broker that is killed.

    wills.py        clients that come and go with a will
    brokers.py      the process under test: kill -9, power cut, restart
    plan.py         everything that is drawn from the seed
    world.py        one data directory, its clients, round after round
    __main__.py     the command line; tests/crash.sh calls it
"""

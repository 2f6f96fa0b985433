# Each folder includes only those before it, see docs/internals/architecture.md.
skein_subdirectories(base mqtt net routing access session rules connectors shard server admin)

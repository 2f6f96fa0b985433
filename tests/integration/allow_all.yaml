# For tests that are not about rights: built-in users need no role.
rules: [{allow: all}]

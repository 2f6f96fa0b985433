# Built-in users for a fleet (docs/users.md). A user may do what its roles allow, and without a role nothing.
auth:
  builtin: true
  rules:
    default: deny
    rules:
      - {allow: all, users: [skeinmq], topics: ["#"]} # the chart's own user

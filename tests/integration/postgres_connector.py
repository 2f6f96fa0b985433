"""Tables and configurations for the PostgreSQL connector."""

from databases import connector_of_the_manual, table_of_the_manual

NUMBERS = "CREATE TABLE numbers (id uuid PRIMARY KEY, value int)"
INSERT = "INSERT INTO numbers SELECT id, (payload #>> '{}')::int FROM messages ON CONFLICT DO NOTHING"
PLAIN = {"name": "db", "type": "postgres", "url": "postgresql://mq@127.0.0.1:1/x", "from": ["t/#"], "sql": INSERT}


def recipe(db, number):
    db.ask(table_of_the_manual(number))
    return connector_of_the_manual(number, **db.login)

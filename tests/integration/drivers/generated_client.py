"""Creates a tenant, a user and a rule with the client that test_openapi.py has generated. Prints the user's password."""

import sys

from skeinmq_api import Client, models
from skeinmq_api.api.connectors import list_definitions, put_definition
from skeinmq_api.api.users import create_user, put_tenant

with Client(sys.argv[1], raise_on_unexpected_status=True, httpx_args={"trust_env": False}) as client:
    assert put_tenant.sync("acme", client=client, body=models.TenantFields(max_connections=10)).max_connections == 10
    rights = [models.Rule(allow=[models.RuleAllowItem.ALL], topics=["#"])]
    user = create_user.sync(client=client, body=models.NewUser(name="pump", tenant="acme", rules=rights))
    rule = models.DefinitionFields(type_="republish", from_=["tenants/acme/up"], publish_to=["tenants/acme/alarm"],
                                   select="SELECT 'tenants/acme/alarm' AS topic FROM messages")
    assert put_definition.sync(models.PutDefinitionKind.CONNECTORS, "alarms", client=client, body=rule).changes
    assert list_definitions.sync(client=client).definitions[0].fields["select"] == rule.select
    print(user.password)

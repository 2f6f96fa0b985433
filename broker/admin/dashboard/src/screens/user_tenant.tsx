// The tenant of new users. Where tenants exist, "no tenant" is a choice and never the result of an empty field.
import { usePoll } from "../lib/poll";
import { useTenant } from "../lib/tenant_scope";
import { hasTenants } from "../lib/tenants";
import { Check, Field } from "../ui/parts";

export interface TenantChoice {
  tenant: string;
  outside: boolean; // the operator has chosen "no tenant"; `tenant` is then empty
}

// Returns the fields for a request that adds a user. Throws if the operator still has to choose.
export async function chosenTenant({ tenant, outside }: TenantChoice): Promise<{ tenant?: string }> {
  if (tenant) return { tenant };
  if (outside || !(await hasTenants())) return {};
  throw new Error('Name the tenant of the user, or choose "No tenant".');
}

interface TenantFieldsProps {
  label: string;
  outsideLabel: string;
  choice: TenantChoice;
  change: (choice: TenantChoice) => void;
}

export function TenantFields({ label, outsideLabel, choice, change }: TenantFieldsProps) {
  const { data: needed } = usePoll("has tenants", hasTenants, 5_000, false);
  if (useTenant().name) return <p class="break">Tenant: <b>{choice.tenant}</b></p>;
  if (!needed && !choice.tenant && !choice.outside) return null;
  return (
    <>
      <Field id="new-tenant" label={label} value={choice.tenant} onInput={(tenant) => change({ tenant, outside: false })} mono />
      <Check label={outsideLabel} checked={choice.outside} onInput={(outside) => change({ tenant: "", outside })} />
      {choice.outside && <p class="notice notice-warn">Without a tenant, a rule for <code>#</code> reaches the topics of all tenants.</p>}
    </>
  );
}

// Imports users from a file. The node reads the file; a dry run of the same file and options always comes first.
import { useEffect, useRef, useState } from "preact/hooks";
import { ask, doneText } from "../lib/api";
import type { SampleUser, UserImport, UserImportReport } from "../lib/api_types";
import { useIsCustomer } from "../lib/caller";
import { count, plural } from "../lib/format";
import { useTenant } from "../lib/tenant_scope";
import { FormDialog } from "../ui/form_dialog";
import { Check, Choice, Field } from "../ui/parts";
import { Table, type Column } from "../ui/table";
import { RolePicker } from "./user";
import { TenantFields } from "./user_tenant";

const MAX_FILE_BYTES = 3_000_000; // as base64 it must fit a request of 4 MiB
const SAMPLE = 5;

// The lists are texts with commas. An empty text is not sent.
type Options =
  & Required<Pick<UserImport, "existing" | "tie_client_id" | "device_secrets" | "no_password" | "allow_no_tenant" | "tie_certificate">>
  & Record<"roles" | "ignore_columns" | "try_user" | "try_password" | "tenant", string>
  & { [Key in "hash" | "salt_position"]: NonNullable<UserImport[Key]> | "" };

const DEFAULTS: Options = {
  roles: "", existing: "fail", tie_client_id: false, device_secrets: false, no_password: false, ignore_columns: "", hash: "",
  salt_position: "", try_user: "", try_password: "", tenant: "", allow_no_tenant: false, tie_certificate: false,
};

const optional = <Key extends string>(keys: Key[]): [Key | "", string][] => [["", "–"], ...keys.map((key): [Key, string] => [key, key])];
const HASHES = optional(["plain", "md5", "sha", "sha256", "sha512", "pbkdf2", "bcrypt"]);
const SALTS = optional(["prefix", "suffix", "disable"]);
const EXISTING: [Options["existing"], string][] = [
  ["fail", "Import nothing"], ["keep", "Keep it (--merge)"], ["replace", "Replace it (--overwrite)"],
];

async function requestOf(file: File, options: Options) {
  if (file.size > MAX_FILE_BYTES) throw new Error(`${file.name} is larger than 3 MB. Import it with skeinmqctl users import.`);
  const content = await file.arrayBuffer().catch(() => {
    throw new Error(`${file.name} has changed or cannot be read. Choose the file again.`);
  });
  const list = (text: string) => text.split(",").map((each) => each.trim()).filter(Boolean);
  return {
    ...options, hash: options.hash || undefined, salt_position: options.salt_position || undefined, tenant: options.tenant || undefined,
    try_user: options.try_user || undefined, try_password: options.try_password || undefined,
    roles: list(options.roles), ignore_columns: list(options.ignore_columns), file_name: file.name,
    content_base64: btoa(Array.from(new Uint8Array(content), (byte) => String.fromCharCode(byte)).join("")),
  };
}

// The labels name the options of skeinmqctl, because the node's messages do.
function OptionFields({ options, change }: { options: Options; change: (options: Options) => void }) {
  const customer = useIsCustomer();
  const field = <Key extends keyof Options>(key: Key) => ({
    id: `import-${key}`, value: String(options[key]), checked: options[key] === true,
    onInput: (value: Options[Key]) => change({ ...options, [key]: value }),
  });
  return (
    <>
      <TenantFields
        label="Tenant of all users (--tenant; empty: as each row says)" outsideLabel="Allow users without a tenant (--allow-no-tenant)"
        choice={{ tenant: options.tenant, outside: options.allow_no_tenant }}
        change={({ tenant, outside }) => change({ ...options, tenant, allow_no_tenant: outside })}
      />
      <div class="row">
        <Field label="Roles for all users, with commas" {...field("roles")} />
        <Choice label="If a user exists" options={EXISTING} {...field("existing")} />
      </div>
      <RolePicker typed={options.roles} onInput={field("roles").onInput} />
      <Check label="Tie each user to the client id of its name (--tie-client-id)" {...field("tie_client_id")} />
      <Check label="The passwords are long and random: use a fast hash (--device-secrets)" {...field("device_secrets")} />
      <details class="more">
        <summary>More options</summary>
        <Check label="The users log in by certificate (--no-password)" {...field("no_password")} />
        {!customer && <Check label="Tie each user to the certificate of its name (--tie-certificate)" {...field("tie_certificate")} />}
        <Field label="Columns to ignore, with commas (--ignore-column)" {...field("ignore_columns")} />
        <div class="row">
          <Choice label="EMQX hash (--hash)" options={HASHES} {...field("hash")} />
          <Choice label="EMQX salt (--salt-position)" options={SALTS} {...field("salt_position")} />
        </div>
        <div class="row">
          <Field label="Test the login of this user" {...field("try_user")} />
          <Field label="With this password" type="password" autocomplete="new-password" {...field("try_password")} />
        </div>
      </details>
    </>
  );
}

const COLUMNS: Column<SampleUser>[] = [
  { title: "First users", head: true, class: "mono", cell: (user) => user.name },
  { title: "Roles", class: "words", cell: (user) => (user.superuser ? "superuser" : user.roles.join(", ") || "–") },
  { title: "Client id", wide: true, class: "mono words", cell: (user) => user.client_id ?? "any" },
  { title: "Exists", wide: true, cell: (user) => (user.exists ? "yes" : "no") },
];

function DryRun({ report }: { report: UserImportReport }) {
  const top = useRef<HTMLDivElement>(null);
  useEffect(() => void top.current?.scrollIntoView(), [report]);
  const found = report.error_count > 0
    ? plural(report.error_count, "error")
    : `${plural(report.users, "user")} (${count(report.existing)} existing) and ${plural(report.roles, "role")}`;
  return (
    <>
      <div ref={top} class={report.error_count > 0 ? "notice notice-bad" : "notice notice-good"} role="status">
        {[`The dry run found ${found}. Nothing was written.`, ...report.errors, report.login].filter(Boolean).join("\n")}
      </div>
      {report.warnings.length > 0 && <div class="notice notice-warn">{report.warnings.join("\n")}</div>}
      {report.notes.map((note) => <p key={note} class="small break">{note}</p>)}
      {report.sample.length > 0 && <Table label="Sample" columns={COLUMNS} rows={report.sample.slice(0, SAMPLE)} keyOf={(it) => it.name} />}
    </>
  );
}

export function ImportForm({ close, done }: { close: () => void; done: () => void }) {
  const [file, setFile] = useState<File>();
  const [options, setOptions] = useState({ ...DEFAULTS, tenant: useTenant().name });
  const [tried, setTried] = useState<{ file: File; options: Options; report: UserImportReport }>();
  const report = tried?.file === file && tried?.options === options ? tried.report : null;
  const checked = report?.error_count === 0;
  const submit = async () => {
    if (!file) return null;
    const answer = await ask("POST user-import", { body: { ...(await requestOf(file, options)), dry_run: !checked } });
    if (!checked) {
      setTried({ file, options, report: answer });
      return null;
    }
    done();
    return doneText(`${plural(answer.added, "user")} added, ${count(answer.replaced)} replaced, ${count(answer.kept)} kept.`, answer);
  };
  // A browser reports no change when the same file is chosen again, even if it was corrected.
  const forget = (input: HTMLInputElement) => {
    input.value = "";
    setFile(undefined);
  };
  return (
    <FormDialog title="Import users" action={checked ? "Import" : "Dry run"} submit={submit} close={close}>
      <div class="field">
        <label for="import-file">File: CSV with the columns name and password, or users of SkeinMQ, mosquitto or EMQX</label>
        <input
          id="import-file" type="file" required
          onClick={(event) => forget(event.currentTarget)} onChange={(event) => setFile(event.currentTarget.files?.[0])}
        />
      </div>
      <OptionFields options={options} change={setOptions} />
      {report && <DryRun report={report} />}
    </FormDialog>
  );
}

// The dialog of every change of one definition. It offers what --force does, and deletes a definition.
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { ApiError, ask, explainError } from "../lib/api";
import { countBacklog, outcomeText, type Override, type Revised } from "../lib/definitions";
import { usePoll } from "../lib/poll";
import { FormButton, FormDialog, type Warning } from "../ui/form_dialog";
import { Check } from "../ui/parts";

const DELETE = "DELETE definitions/{kind}/{name}";

interface Props {
  title: string;
  verb: "Save" | "Delete";
  owner?: string | null;
  backlog?: string; // what is known to be in the way, in words
  waiting?: boolean;
  warning?: Warning;
  submit: (override: Override) => Promise<string | null>;
  close: () => void;
  children: ComponentChildren;
}

const yieldsToForce = (error: unknown) => error instanceof ApiError && error.message.endsWith("use --force");

// `force` would override both the owner and the backlog. The owner is named instead, so that each has its own consent.
export function DefinitionDialog({ title, verb, owner, backlog, waiting, warning, submit, close, children }: Props) {
  const [asOwner, setAsOwner] = useState(false);
  const [force, setForce] = useState(false);
  const [refusal, setRefusal] = useState("");
  const objection = refusal || backlog;
  const danger = verb === "Delete" || force;
  const run = async () => {
    if (owner && !asOwner) throw new Error(`It belongs to the owner ${owner}. Confirm that above, or change it there.`);
    try {
      return await submit({ owner: owner ?? undefined, force: force || undefined });
    } catch (error) {
      if (!yieldsToForce(error)) throw error;
      setRefusal(explainError(error));
      return null;
    }
  };
  return (
    <FormDialog title={title} action={verb} danger={danger} waiting={waiting} warning={warning} submit={run} close={close}>
      {children}
      {owner && <Check label={`${verb} it although ${owner} manages it, and may undo this`} checked={asOwner} onInput={setAsOwner} />}
      {objection && (
        <>
          <div class="notice notice-warn" role={refusal ? "alert" : "status"}>{objection}</div>
          <Check label={`${verb} it anyway`} checked={force} onInput={setForce} />
        </>
      )}
    </FormDialog>
  );
}

interface DeleteProps {
  stored: Omit<Revised, "fields">; // without a revision: what is left of a definition that is no longer declared
  done: () => void;
}

function DeleteForm({ stored: { kind, name, owner, revision }, done, close }: DeleteProps & { close: () => void }) {
  // If the count fails, the node's refusal has the number.
  const { data, error } = usePoll("backlog", (signal) => countBacklog(kind, name, signal), 0);
  const submit = async (override: Override) => {
    const outcome = await ask(DELETE, { parameters: { kind, name, ...override }, revision: revision ?? undefined });
    done();
    return outcomeText(`Deleted ${name}.`, outcome);
  };
  return (
    <DefinitionDialog
      title={`Delete ${name}?`} verb="Delete" owner={owner} backlog={data ? `It holds ${data}, which would be lost.` : ""}
      waiting={data === null && !error} submit={submit} close={close}
    >
      <p>It ends on all nodes. This cannot be undone.</p>
    </DefinitionDialog>
  );
}

export function DeleteDefinition({ small, ...props }: DeleteProps & { small?: boolean }) {
  return <FormButton needs={DELETE} label="Delete" danger small={small} form={(close) => <DeleteForm {...props} close={close} />} />;
}

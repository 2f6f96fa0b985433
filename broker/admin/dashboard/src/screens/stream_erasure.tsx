// Erases the messages of a filter from a stream, after saying how many they are.
import { useState } from "preact/hooks";
import { ask } from "../lib/api";
import type { Stream } from "../lib/api_types";
import { bytes, plural } from "../lib/format";
import { FormButton, FormDialog } from "../ui/form_dialog";
import { Field } from "../ui/parts";

const ERASE = "DELETE streams/{name}/messages";

async function eraseAllPages(name: string, filter: string, dry_run: boolean) {
  const all = { messages: 0, bytes: 0 };
  let cursor = "";
  do {
    const page = await ask(ERASE, { parameters: { name, filter, dry_run, cursor } });
    all.messages += page.messages;
    all.bytes += page.bytes;
    cursor = page.next ?? "";
  } while (cursor);
  return all;
}

function EraseForm({ name, close, done }: { name: string; close: () => void; done: () => void }) {
  const [filter, setFilter] = useState("");
  const find = async () => {
    const found = await eraseAllPages(name, filter, true);
    if (found.messages === 0) throw new Error("No message of this stream matches the filter.");
    return `This erases ${plural(found.messages, "message")} (${bytes(found.bytes)}). It cannot be undone.`;
  };
  const submit = async () => {
    const erased = await eraseAllPages(name, filter, false);
    done();
    return `Erased ${plural(erased.messages, "message")}.`;
  };
  const warning = { about: filter, find, action: "Erase" };
  return (
    <FormDialog title={`Erase messages from ${name}`} action="Count them" warning={warning} submit={submit} close={close}>
      <Field id="erase-filter" label="Topics to erase" value={filter} onInput={setFilter} placeholder="fleet/sensor-1/#" mono required />
      <p class="quiet">All nodes then remove them from their disks. Other streams, queues and backups keep their copies.</p>
    </FormDialog>
  );
}

export function EraseButton({ stream, done }: { stream: Stream; done: () => void }) {
  const form = (close: () => void) => <EraseForm name={stream.name} close={close} done={done} />;
  return <FormButton needs={ERASE} label="Erase messages" danger form={form} />;
}

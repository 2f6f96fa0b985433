// A button that opens a form in a dialog. If the node refuses, the dialog stays open and says why.
import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { useBusy } from "../lib/busy";
import { useAllowed } from "../lib/caller";
import type { ApiRequest } from "../lib/requests";
import { Problem } from "./parts";
import { tell } from "./toast";

// What the operator has to read before the form is submitted. The dialog warns once, and again only if `about` changes.
export interface Warning {
  about: unknown; // the values that it depends on
  find: () => Promise<string | null>; // null: there is nothing to warn of
  action: string; // on the button, while it is shown
}

interface FormProps {
  title: string;
  action: string; // on the button that submits
  danger?: boolean;
  waiting?: boolean; // for what the operator must read first
  warning?: Warning;
  submit: () => Promise<string | null>; // returns what was done, in words; null keeps the dialog open
  close: () => void;
  children: ComponentChildren;
}

export function FormDialog({ title, action, danger, waiting, warning, submit, close, children }: FormProps) {
  const dialog = useRef<HTMLDialogElement>(null);
  const [busy, once] = useBusy();
  const [error, setError] = useState<unknown>(null);
  const [found, setFound] = useState<{ about: string; text: string }>();
  const about = JSON.stringify(warning?.about);
  const warned = warning && found?.about === about;
  useEffect(() => dialog.current?.showModal(), []);
  const run = async () => {
    setError(null);
    try {
      const text = !warned && await warning?.find();
      if (text) return setFound({ about, text });
      const done = await submit();
      if (done !== null) {
        tell(done);
        dialog.current?.close();
      }
    } catch (refused) {
      setError(refused);
    }
  };
  const submitted = (event: Event) => {
    event.preventDefault();
    void once(run);
  };
  return (
    <dialog ref={dialog} class="form-dialog" aria-label={title} onClose={close}>
      <form onSubmit={submitted}>
        <h2>{title}</h2>
        {children}
        {warned && <div class="notice notice-warn" role="alert">{found.text}</div>}
        <Problem error={error} />
        <div class="row row-end">
          <button type="button" class="button" onClick={() => dialog.current?.close()}>Cancel</button>
          <button type="submit" class={danger || warned ? "button button-danger-full" : "button button-full"} disabled={busy || waiting}>
            {warned ? warning.action : action}
          </button>
        </div>
      </form>
    </dialog>
  );
}

interface OpenerProps {
  needs: ApiRequest; // the request that the form makes
  label: string;
  primary?: boolean;
  danger?: boolean;
  small?: boolean;
  form: (close: () => void) => ComponentChildren; // exists only while it is open, so it begins with fresh values
}

// An open form keeps the properties of the moment of the click. So it saves against the revision whose values it shows,
// whatever the screen's polls bring meanwhile.
export function FormButton({ needs, label, primary, danger, small, form }: OpenerProps) {
  const [opened, setOpened] = useState<ComponentChildren>(null);
  if (!useAllowed(needs)) return null;
  const kind = ["button", primary && "button-full", danger && "button-danger", small && "button-small"].filter(Boolean).join(" ");
  return (
    <>
      <button type="button" class={kind} onClick={() => setOpened(form(() => setOpened(null)))}>{label}</button>
      {opened}
    </>
  );
}

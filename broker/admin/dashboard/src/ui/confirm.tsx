// A button that asks before it acts. The dialog is the browser's: it keeps the focus and gives it back.
import { useRef } from "preact/hooks";
import { explainError } from "../lib/api";
import { useBusy } from "../lib/busy";
import { useAllowed } from "../lib/caller";
import type { ApiRequest } from "../lib/requests";
import { complain, tell } from "./toast";

interface Props {
  needs: ApiRequest; // the request that it makes; a token that may not make it is shown no button
  label: string;
  question: string;
  text: string;
  act: () => Promise<string>; // returns what was done, in words
  done?: () => void;
  danger?: boolean;
  small?: boolean;
}

export function ConfirmButton({ needs, label, question, text, act, done, danger = true, small }: Props) {
  const dialog = useRef<HTMLDialogElement>(null);
  const [busy, once] = useBusy();
  if (!useAllowed(needs)) return null;
  const run = () => once(async () => {
    try {
      tell(await act());
      dialog.current?.close();
      done?.();
    } catch (error) {
      complain(explainError(error));
      dialog.current?.close();
    }
  });
  const kind = danger ? "button button-danger" : "button";
  return (
    <>
      <button type="button" class={small ? `${kind} button-small` : kind} onClick={() => dialog.current?.showModal()}>{label}</button>
      <dialog ref={dialog} aria-label={question}>
        <h2>{question}</h2>
        <p>{text}</p>
        <div class="row row-end">
          <button type="button" class="button" onClick={() => dialog.current?.close()}>Cancel</button>
          <button type="button" class={danger ? "button button-danger-full" : "button button-full"} disabled={busy} onClick={run}>
            {label}
          </button>
        </div>
      </dialog>
    </>
  );
}

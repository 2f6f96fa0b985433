// The button that replays or drops one dead letter of a queue, a rule or a connector.
import { ask } from "../lib/api";
import { useTenant } from "../lib/tenant_scope";
import { ConfirmButton } from "../ui/confirm";

interface Props {
  request: `POST ${"queues" | "connectors"}/{name}/dead/replay` | "DELETE connectors/{name}/dead";
  name: string;
  id: string;
  topic: string | null;
  done: () => void;
}

const REPLAY = { label: "Replay", text: "It goes to the end of the queue, behind newer messages.", result: "The dead letter is replayed." };
const DROP = { label: "Drop", text: "It is lost. This cannot be undone.", result: "The dead letter is dropped." };

export function DeadLetterAction({ request, name, id, topic, done }: Props) {
  const drops = request.startsWith("DELETE");
  const { label, text, result } = drops ? DROP : REPLAY;
  const question = `${label} this dead letter on ${useTenant().ownTopic(topic ?? "")}?`;
  const act = async () => {
    await ask(request, { parameters: { name, id } });
    return result;
  };
  return <ConfirmButton small needs={request} label={label} question={question} text={text} danger={drops} act={act} done={done} />;
}

// Whole names, shown as the devices of the selected tenant see them.
import { hashOf } from "../lib/route";
import { useTenant } from "../lib/tenant_scope";
import { NameLink } from "./table";

export const OwnTopic = ({ name }: { name: string }) => <>{useTenant().ownTopic(name)}</>;

export const OwnUser = ({ name }: { name: string }) => <>{useTenant().ownUser(name)}</>;

export const UserLink = ({ name }: { name: string }) => <NameLink href={hashOf("users", name)} name={useTenant().ownUser(name)} />;

export const OwnGroup = ({ name }: { name: string }) => <>{useTenant().ownGroup(name)}</>;

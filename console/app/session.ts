import { createContext } from "preact";
import { useContext } from "preact/hooks";
import type { Api } from "../api/client.ts";
import type { Identity } from "../api/types.ts";

export interface Session {
  readonly api: Api;
  readonly identity: Identity;
}

export const SessionContext = createContext<Session | undefined>(undefined);

export const useSession = (): Session => useContext(SessionContext)!;

const DATA_ROLES = ["read", "write", "admin"];

/** Decides only what the page offers. The server checks the role of every request. */
export const hasRole = ({ role }: Identity, needed: "read" | "write" | "admin"): boolean =>
  DATA_ROLES.indexOf(role) >= DATA_ROLES.indexOf(needed);

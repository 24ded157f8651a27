import { useEffect, useMemo, useState } from "preact/hooks";
import { Api, problemOf } from "../api/client.ts";
import type { Identity, Problem } from "../api/types.ts";
import { useResource } from "../api/use-resource.ts";
import { Failure, Loading } from "../ui/states.tsx";
import { type Session, SessionContext } from "./session.ts";
import { Shell } from "./shell.tsx";
import { Brand, SignIn } from "./sign-in.tsx";
import { useLeavingOrigin } from "./use-leaving-origin.ts";
import { readStored, writeStored } from "./web-storage.ts";

type State =
  | { readonly kind: "connecting" }
  | { readonly kind: "failed"; readonly problem: Problem }
  | { readonly kind: "signed out"; readonly problem?: Problem | undefined }
  | { readonly kind: "signed in"; readonly session: Session };

/** The credentials last as long as the browser tab, so that a reload does not sign out. */
const CREDENTIALS = "authorization";

const IDENTITY_POLL_MS = 2_000;

/** Follows the user's role, which an administrator may change at any time. */
function SignedIn({
  api,
  identity: first,
  onSignOut,
}: Session & { onSignOut(problem?: Problem): void }) {
  const load = () => api.get<Identity>("whoami");
  const { data: identity = first, problem } = useResource("identity", load, IDENTITY_POLL_MS);
  useEffect(() => {
    if (problem?.code === "FORBIDDEN") onSignOut(problem);
  }, [problem]);
  const session = useMemo(() => ({ api, identity }), [api, identity.role]);
  const shell = useMemo(() => <Shell onSignOut={() => onSignOut()} />, []);
  return <SessionContext.Provider value={session}>{shell}</SessionContext.Provider>;
}

export function App() {
  const [state, setState] = useState<State>({ kind: "connecting" });
  const signOut = (problem?: Problem) => {
    writeStored("sessionStorage", CREDENTIALS, undefined);
    setState({ kind: "signed out", problem });
  };
  const signIn = async (authorization: string | undefined) => {
    const identity = await new Api(authorization).get<Identity>("whoami");
    writeStored("sessionStorage", CREDENTIALS, authorization);
    setState({ kind: "signed in", session: { api: new Api(authorization, signOut), identity } });
  };
  const connect = () =>
    signIn(readStored("sessionStorage", CREDENTIALS)).catch((error: unknown) => {
      const problem = problemOf(error);
      if (problem.code === "UNAUTHENTICATED") signOut();
      else if (problem.code === "FORBIDDEN") signOut(problem);
      else setState({ kind: "failed", problem });
    });
  useEffect(() => void connect(), []);
  // Another member's page cannot remove this origin's credentials, so they end when the tab goes there.
  useLeavingOrigin(() => signOut());

  if (state.kind === "signed in") {
    return <SignedIn {...state.session} onSignOut={signOut} />;
  }
  return (
    <main class="gate">
      <Brand />
      <div class="card">
        {state.kind === "connecting" && <Loading />}
        {state.kind === "failed" && <Failure problem={state.problem} onRetry={connect} />}
        {state.kind === "signed out" && <SignIn reason={state.problem} onSubmit={signIn} />}
      </div>
    </main>
  );
}

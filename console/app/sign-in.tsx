import { useEffect, useRef, useState } from "preact/hooks";
import { basicAuthorization, problemOf } from "../api/client.js";
import type { Problem } from "../api/types.js";
import { Failure } from "../ui/states.js";

export function Brand() {
  return (
    <span class="brand">
      <img src="console/icon.svg" alt="" width={22} height={22} />
      Nornic
    </span>
  );
}

interface SignInProps {
  /** Why the previous session ended, if the server ended it. */
  readonly reason: Problem | undefined;
  onSubmit(authorization: string): Promise<void>;
}

/** A header carries only printable ASCII. The server accepts any other token as a password. */
function toAuthorization(user: string, secret: string): string {
  const isBearer = user === "" && /^[!-~]+$/.test(secret);
  return isBearer ? `Bearer ${secret}` : basicAuthorization(user, secret);
}

export function SignIn({ reason, onSubmit }: SignInProps) {
  const first = useRef<HTMLInputElement>(null);
  const [problem, setProblem] = useState(reason);
  const [isBusy, setBusy] = useState(false);
  useEffect(() => first.current?.focus(), []);
  const submit = async (event: Event) => {
    event.preventDefault();
    if (isBusy) return;
    const form = new FormData(event.currentTarget as HTMLFormElement);
    setBusy(true);
    await onSubmit(toAuthorization(String(form.get("user")), String(form.get("secret")))).catch(
      (error: unknown) => setProblem({ ...problemOf(error), title: "Sign-in failed" }),
    );
    setBusy(false);
  };
  return (
    <form onSubmit={submit}>
      <div>
        <h1>Sign in</h1>
        <p class="muted">{location.host}</p>
      </div>
      <label>
        User name
        <input
          ref={first}
          name="user"
          autocomplete="username"
          autocapitalize="off"
          placeholder="Leave empty for a token"
        />
      </label>
      <label>
        Password or token
        <input name="secret" type="password" autocomplete="current-password" required />
      </label>
      {!isSecureContext && (
        <p class="muted">This connection is not encrypted. Enable TLS to protect the password.</p>
      )}
      {problem && <Failure problem={problem} />}
      <button type="submit" class="primary" aria-disabled={isBusy}>
        {isBusy && <span class="spinner" />}
        Sign in
      </button>
    </form>
  );
}

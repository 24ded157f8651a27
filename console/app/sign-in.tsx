import { useEffect, useRef, useState } from "preact/hooks";
import { Api, ApiError, basicAuthorization, needsNewPassword, problemOf } from "../api/client.ts";
import type { Problem } from "../api/types.ts";
import { Failure } from "../ui/states.tsx";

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

/** Replaces the password if the form has a new one. @returns the authorization to sign in with */
async function authorize(form: FormData): Promise<string> {
  const [user, secret] = [String(form.get("user")), String(form.get("secret"))];
  const password = form.get("new-password");
  if (typeof password !== "string") return toAuthorization(user, secret);
  if (password !== form.get("repeated")) {
    const detail = "The two new passwords differ.";
    throw new ApiError({ code: "INVALID", title: "", detail, outcome: "not_applied" });
  }
  const api = new Api(basicAuthorization(user, secret));
  await api.post("account/password", { old_password: secret, password });
  return basicAuthorization(user, password);
}

function NewPassword() {
  const first = useRef<HTMLInputElement>(null);
  useEffect(() => first.current?.focus(), []);
  return (
    <>
      <p role="status">You must choose a new password.</p>
      <label>
        New password
        <input
          ref={first}
          name="new-password"
          type="password"
          autocomplete="new-password"
          required
        />
      </label>
      <label>
        Repeat it
        <input name="repeated" type="password" autocomplete="new-password" required />
      </label>
    </>
  );
}

export function SignIn({ reason, onSubmit }: SignInProps) {
  const first = useRef<HTMLInputElement>(null);
  const [problem, setProblem] = useState(
    reason && needsNewPassword(reason) ? { ...reason, hint: "Sign in to choose one." } : reason,
  );
  const [isBusy, setBusy] = useState(false);
  const [mustChange, setMustChange] = useState(false);
  useEffect(() => first.current?.focus(), []);
  const submit = async (event: Event) => {
    event.preventDefault();
    if (isBusy) return;
    const form = new FormData(event.currentTarget as HTMLFormElement);
    setBusy(true);
    try {
      await onSubmit(await authorize(form));
    } catch (error) {
      const failure = problemOf(error);
      const isExpired = needsNewPassword(failure);
      // After a refused new password, the fields stay.
      setMustChange(isExpired || (mustChange && failure.code === "INVALID"));
      setProblem(isExpired ? undefined : { ...failure, title: "Sign-in failed" });
    }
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
      {mustChange && <NewPassword />}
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

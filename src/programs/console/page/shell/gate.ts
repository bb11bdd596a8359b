import { h } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { Problem, Session } from '../../api.ts';
import { ask, problemOf, SESSION_ENDED } from '../state/requests.ts';
import { field, submitted, type Values } from '../ui/fields.ts';
import { html, type View } from '../ui/html.ts';
import { button, muted, notice } from '../ui/parts.ts';
import { failure } from '../ui/states.ts';
import { brand, Shell } from './shell.ts';
import { leaveForProvider, takeCallback } from './sign-on.ts';

/** Shows the console if there is a session, and otherwise the way to get one. The URL stays as it is meanwhile. */
export function Gate(): View {
  const [session, setSession] = useState<Session>();
  const [problem, setProblem] = useState<Problem>();
  const [ending, setEnding] = useState<Problem>();
  const [isLinkPrinted, setLinkPrinted] = useState(false);
  const [isBusy, setBusy] = useState(false);

  const attempt = async (work: () => Promise<void>): Promise<void> => {
    setProblem(undefined);
    setBusy(true);
    await work().catch(error => setProblem(problemOf(error)));
    setBusy(false);
  };
  const enter = (): Promise<void> =>
    attempt(async () => {
      const token = new URLSearchParams(location.hash.slice(1)).get('token');
      if (token !== null) history.replaceState(null, '', location.pathname + location.search);
      const callback = takeCallback();
      let found = await ask('GET /api/session', {});
      try {
        if (found.active === null && token !== null) found = await ask('POST /api/login', { token });
        if (found.active === null && callback) found = await ask('POST /api/login', { callback });
      } finally {
        setSession(found);
      }
    });
  const logIn = ({ user = '', password = '', mechanism }: Values): Promise<void> =>
    attempt(async () => {
      if (!isBusy)
        setSession(await ask('POST /api/login', { user, password, ...(mechanism && { mechanism }) }));
    });
  const logOut = (): Promise<void> =>
    attempt(async () => {
      // Closing the views cancels their requests, which may hold all the connections that the browser opens.
      setSession(undefined);
      await ask('POST /api/logout', {});
      setEnding(undefined);
      setLinkPrinted(false);
      setSession(await ask('GET /api/session', {}));
    });
  const printLink = (): Promise<void> =>
    attempt(async () => {
      await ask('POST /api/new-link', {});
      setLinkPrinted(true);
    });

  useEffect(() => {
    const onEnded = (event: Event): void => {
      setEnding((event as CustomEvent<Problem | null>).detail ?? undefined);
      setLinkPrinted(false);
      setSession(old => old && { ...old, active: null });
    };
    void enter();
    addEventListener('hashchange', enter);
    addEventListener(SESSION_ENDED, onEnded);
    return () => {
      removeEventListener('hashchange', enter);
      removeEventListener(SESSION_ENDED, onEnded);
    };
  }, []);
  useEffect(() => {
    if (session?.active !== null) return;
    document.title = 'Log in · Odradek';
    document.querySelector('input')?.focus();
  }, [session]);

  if (session === undefined) return problem && framed(html`<h1>No connection</h1>${failure(problem, enter)}`);
  if (session.active !== null) return h(Shell, { ...session.active, readOnly: session.readOnly, logOut });
  const remark = problem
    ? failure(problem)
    : ending &&
      notice('info', ['Your session has ended.', session.login === 'sign-on' && muted(ending.advice)]);
  if (session.login === 'sign-on') {
    return framed(html`<h1>Log in</h1>
      <p class="muted">Use your organization's account. The cluster's ACLs decide what you can see and do.</p>
      ${remark}
      ${button('Log in with single sign-on', () => attempt(leaveForProvider), { kind: 'primary', disabled: isBusy })}`);
  }
  if (session.login === 'password') return framed(loginForm(session.mechanisms, remark, isBusy, logIn));
  return framed(html`<h1>Open the printed link</h1>
    <p class="muted">The link is in the terminal or log where the console was started. Each link works once.</p>
    ${remark}
    <div role="status">${isLinkPrinted && notice('good', 'A new link is in that terminal or log now.')}</div>
    ${button('Print a new link', printLink, { kind: 'primary' })}`);
}

function framed(content: View): View {
  return html`<main class="gate"><div class="card stack"><div class="brand">${brand()}</div>${content}</div></main>`;
}

function loginForm(
  mechanisms: string[],
  remark: View,
  isBusy: boolean,
  logIn: (values: Values) => void,
): View {
  const password = { type: 'password', required: true, autocomplete: 'current-password' };
  return html`<form class="stack" onSubmit=${submitted(logIn)}>
    <div class="stack tight">
      <h1>Log in</h1>
      <p class="muted">Use your Kafka login. The cluster's ACLs decide what you can see and do.</p>
    </div>
    ${field({
      name: 'user',
      label: 'User',
      input: { required: true, autocomplete: 'username', autocapitalize: 'none' },
    })}
    ${field({ name: 'password', label: 'Password', input: password })}
    ${
      mechanisms.length > 1 &&
      field({ name: 'mechanism', label: 'Mechanism', choices: mechanisms.map(name => [name, name]) })
    }
    ${remark}
    <button class="button primary" aria-disabled=${isBusy}>Log in</button>
  </form>`;
}

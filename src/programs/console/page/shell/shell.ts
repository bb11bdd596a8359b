import { h } from 'preact';
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { Session } from '../../api.ts';
import { type Frame, FrameContext } from '../state/frame.ts';
import { currentPath, link, parameter, useNavigation } from '../state/place.ts';
import { isUtc, switchZone } from '../state/time-zone.ts';
import { html, type View } from '../ui/html.ts';
import { icon } from '../ui/icon.ts';
import { badge, button, iconButton } from '../ui/parts.ts';
import { JumpDialog } from './jump-dialog.ts';
import { currentView, SECTIONS } from './sections.ts';
import { shortcutsDialog, useShortcuts } from './shortcuts.ts';
import { switchTheme } from './theme.ts';

const MESSAGE_MS = 6000;

type ShellProps = NonNullable<Session['active']> & { readOnly: boolean; logOut(): Promise<void> };

export function brand(): View {
  return html`<img src=${link('/icon.svg')} alt="" width="24" height="24" />Odradek`;
}

/** The navigation, the view that the URL names, the open dialog and the message of the last action. */
export function Shell({ user, bootstrap, version, formats, readOnly, logOut }: ShellProps): View {
  useNavigation();
  const main = useRef<HTMLElement>(null);
  const [dialog, setDialog] = useState<View>();
  const [waiting, setWaiting] = useState<View[]>([]);
  const [message, setMessage] = useState('');
  const [revision, setRevision] = useState(0);
  const [, setUtc] = useState(isUtc());
  const frame: Frame = {
    readOnly,
    formats,
    revision,
    open: setDialog,
    enqueue: next => setWaiting(old => [...old, next]),
    close: () => (dialog === undefined ? setWaiting(old => old.slice(1)) : setDialog(undefined)),
    done(text) {
      setMessage(text);
      setRevision(old => old + 1);
    },
  };
  useShortcuts(setDialog);

  useEffect(() => {
    const timer = setTimeout(() => setMessage(''), MESSAGE_MS);
    return () => clearTimeout(timer);
  }, [message, revision]);

  // Another page begins at its top, without a dialog, and the keyboard goes on from there.
  const page = [location.pathname, parameter('name'), parameter('id')].join();
  const shownPage = useRef(page);
  useLayoutEffect(() => {
    if (shownPage.current === page) return;
    shownPage.current = page;
    setDialog(undefined);
    main.current!.focus({ preventScroll: true });
    scrollTo(0, 0);
  }, [page]);

  const skip = (event: Event): void => {
    event.preventDefault();
    main.current!.focus();
  };
  const toggleUtc = (): void => {
    switchZone();
    setUtc(isUtc());
  };
  const links = SECTIONS.map(
    ({ label, icon: symbol, paths }) =>
      html`<a href=${link(paths[0])} aria-current=${paths.includes(currentPath()) ? 'page' : undefined}>
        ${icon(symbol)}${label}
      </a>`,
  );
  const content = html`<div class="shell">
    <header class="side">
      <a class="skip" href="#main" onClick=${skip}>Skip to the content</a>
      <a class="brand" href=${link('/')}>${brand()}</a>
      <button type="button" class="button jump" onClick=${() => setDialog(h(JumpDialog, {}))}>
        Go to…<kbd class="push">${navigator.userAgent.includes('Mac') ? '⌘' : 'Ctrl'} K</kbd>
      </button>
      <nav aria-label="Main">${links}</nav>
      <div class="side-foot">
        ${readOnly && html`<div>${badge('Read-only', 'info')}</div>`}
        <p>${user !== null && html`<b>${user}</b><br />`}${bootstrap.split(',')[0]}<br />Console ${version}</p>
        <div class="row">
          ${iconButton('theme', 'Switch between light and dark', switchTheme)}
          ${button('UTC', toggleUtc, { kind: 'quiet', pressed: isUtc() })}
          ${iconButton('keyboard', 'Keyboard shortcuts', () => setDialog(shortcutsDialog()))}
          ${iconButton('leave', 'Log out', logOut)}
        </div>
      </div>
    </header>
    <main id="main" class="stack" tabindex="-1" ref=${main}>${currentView()}</main>
    ${dialog ?? waiting[0]}
    <div class="toast" role="status">${message}</div>
  </div>`;
  return h(FrameContext.Provider, { value: frame }, content);
}

/* The browser's part of single sign-on. The page never sees a token. */
import { currentPath, link } from '../state/place.ts';
import { ask } from '../state/requests.ts';

/** The key in the tab's storage for the page that was open before the login. */
const WANTED = 'page-after-sign-on';

export async function leaveForProvider(): Promise<void> {
  const { url } = await ask('POST /api/sign-on', {});
  sessionStorage.setItem(WANTED, location.href);
  location.assign(url);
}

/** If the provider has sent the browser back: returns its answer, and restores the address from before the login. */
export function takeCallback(): string | undefined {
  if (currentPath() !== '/signed-on') return undefined;
  const callback = location.search.slice(1);
  history.replaceState(null, '', sessionStorage.getItem(WANTED) ?? link('/'));
  sessionStorage.removeItem(WANTED);
  return callback;
}

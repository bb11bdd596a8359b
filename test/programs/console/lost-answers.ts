import type { Tab } from './browser-tab.ts';

/** The console executes a request for `path`, but the browser gets no answer. `after` requests pass first. */
export async function loseAnswer({ page }: Tab, path: string, after = 0): Promise<void> {
  let seen = 0;
  await page.route(`**${path}`, async route => {
    if (seen++ !== after) return await route.continue();
    await route.fetch();
    await route.abort();
  });
}

/** Holds the next answer for `path` back. Resolves to the function that lets it through. */
export async function holdAnswer({ page }: Tab, path: string): Promise<() => void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  await page.route(
    `**${path}`,
    async route => {
      const response = await route.fetch();
      await promise;
      await route.fulfill({ response });
    },
    { times: 1 },
  );
  return resolve;
}

/** Waits for the message of the last action. */
export async function told({ page }: Tab, text: string): Promise<void> {
  try {
    await page.locator('.toast').getByText(text).waitFor({ state: 'attached' });
  } catch (cause) {
    throw new Error(`No message "${text}". The page shows:\n${await page.innerText('body')}`, { cause });
  }
}

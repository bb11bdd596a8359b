import { readFileSync } from 'node:fs';
import axe from 'axe-core';
import { type Browser, chromium, type Locator, type Page } from 'playwright-core';
import { expect } from 'vitest';
import { installSystemPackages } from '../../support/clients/client-tools.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { untilPasses } from '../../support/runner/until.ts';

/** Not UTC, so that a time in the wrong zone shows. */
export const TIME_ZONE = 'Asia/Tokyo';
const PATIENCE_MS = 30_000;
const WIDE = { width: 1280, height: 800 };
const NARROW = { width: 375, height: 700 };

/** Starts the Chromium on the PATH, which is installed from the system's packages if there is none. */
export async function launchChromium(): Promise<Browser> {
  const find = async (): Promise<string> =>
    (await runCommand('sh', ['-c', 'command -v chromium || true'])).stdout.trim();
  if ((await find()) === '') await installSystemPackages('chromium', 'fonts-liberation');
  // Without these flags Chromium calls its maker's hosts.
  const offline = [
    '--disable-background-networking',
    '--disable-component-update',
    '--disable-sync',
    '--disable-quic',
  ];
  return chromium.launch({
    executablePath: await find(),
    // `ignoreHTTPSErrors` of a page does not cover a download that opens a connection of its own.
    args: ['--disable-gpu', '--no-first-run', '--ignore-certificate-errors', ...offline],
  });
}

/** A tab with its own cookies that notes everything that a page must never do. */
export class Tab {
  readonly page: Page;
  readonly origin: string;
  /** Script errors, violations of the content security policy, and requests to other origins. */
  readonly faults: string[] = [];

  private constructor(page: Page, origin: string) {
    this.page = page;
    this.origin = origin;
    page.setDefaultTimeout(PATIENCE_MS);
    page.on('pageerror', error => this.faults.push(error.stack ?? error.message));
    page.on('console', message => {
      // The browser also logs each answer with the status of an error, and some tests ask for those.
      const isFault = message.type() === 'error' && !message.text().startsWith('Failed to load resource');
      if (isFault) this.faults.push(message.text());
    });
    page.on('request', request => {
      if (new URL(request.url()).origin !== origin) this.faults.push(`a request for ${request.url()}`);
    });
  }

  static async open(browser: Browser, link: string, timezoneId = TIME_ZONE): Promise<Tab> {
    const permissions = ['clipboard-read', 'clipboard-write'];
    // The certificates of the checks come from an authority of their own.
    const context = await browser.newContext({
      viewport: WIDE,
      timezoneId,
      permissions,
      ignoreHTTPSErrors: true,
    });
    const tab = new Tab(await context.newPage(), new URL(link).origin);
    await tab.page.goto(link);
    return tab;
  }

  async go(path: string, query: Record<string, string> = {}): Promise<void> {
    await this.page.goto(`${this.origin}${path}?${new URLSearchParams(query)}`);
  }

  /** The open dialog, or else the whole page. */
  private get front(): Locator {
    return this.page.locator('dialog[open], body:not(:has(dialog[open]))');
  }

  button(name: string): Locator {
    return this.front.getByRole('button', { name, exact: true });
  }

  link(name: string): Locator {
    return this.front.getByRole('link', { name, exact: true }).first();
  }

  field(label: string): Locator {
    return this.front.getByLabel(label, { exact: true });
  }

  /** The rows of the table with this name. */
  rows(table: string): Locator {
    return this.front.locator(`table[aria-label="${table}"] > tbody > tr`);
  }

  /** Follows a link, and resolves to the file that the browser saves. */
  async downloaded(link: string): Promise<Buffer> {
    const [download] = await Promise.all([this.page.waitForEvent('download'), this.link(link).click()]);
    return readFileSync(await download.path());
  }

  /** Waits until the front shows each of the texts. White space counts as one blank. */
  async sees(...texts: (string | RegExp)[]): Promise<void> {
    const shown = async (): Promise<string> => (await this.front.innerText()).replace(/\s+/g, ' ');
    for (const text of texts)
      await untilPasses(async () => expect(await shown()).toMatch(text), { timeout: PATIENCE_MS });
  }

  /** Expects no serious finding of axe in light and dark, and no sideways scroll in a narrow window. */
  async inspect(): Promise<void> {
    const { page } = this;
    await expect.poll(() => this.front.locator('.loading').count()).toBe(0);
    if (!(await page.evaluate('"axe" in window'))) await page.evaluate(axe.source);
    const findings = async (options: axe.RunOptions): Promise<string[]> => {
      const run = `axe.run(${JSON.stringify({ ...options, resultTypes: ['violations'], preload: false })})`;
      const violations: axe.Result[] = await page.evaluate(`${run}.then(results => results.violations)`);
      const serious = violations.filter(({ impact }) => impact === 'serious' || impact === 'critical');
      return serious.map(({ id, nodes }) => `${id}: ${nodes[0]?.html} ${nodes[0]?.failureSummary}`);
    };
    expect.soft(await findings({}), `light, ${page.url()}`).toEqual([]);
    await page.emulateMedia({ colorScheme: 'dark' });
    await page.setViewportSize(NARROW);
    const overflow = `[...document.querySelectorAll('html, dialog, .scroller')]
      .filter(each => each.scrollWidth > each.clientWidth).map(each => each.tagName + ' ' + each.scrollWidth)`;
    expect.soft(await page.evaluate(overflow), `narrow, ${page.url()}`).toEqual([]);
    await page.setViewportSize(WIDE);
    expect
      .soft(await findings({ runOnly: ['color-contrast', 'link-in-text-block'] }), `dark, ${page.url()}`)
      .toEqual([]);
    await page.emulateMedia({ colorScheme: 'light' });
    expect(await page.evaluate('"injected" in window'), 'markup has become an element').toBe(false);
  }
}

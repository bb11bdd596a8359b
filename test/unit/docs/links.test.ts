import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { projectRoot } from '../../support/checkout/project.ts';

const PAGES = [
  'README.md',
  '.github/SECURITY.md',
  ...readdirSync(join(projectRoot, 'docs'), { recursive: true, encoding: 'utf8' })
    .filter(name => name.endsWith('.md'))
    .map(name => join('docs', name)),
];

function textOf(page: string): string {
  return readFileSync(join(projectRoot, page), 'utf8');
}

/** A page without its fenced code blocks, which can contain text that looks like a heading or a link. */
function proseOf(page: string): string {
  return textOf(page).replace(/^ *```[\s\S]*?^ *```$/gm, '');
}

/** The anchors that GitHub generates for the headings of a page. */
function anchorsOf(page: string): string[] {
  return [...proseOf(page).matchAll(/^#+ (.+)$/gm)].map(([, heading]) =>
    heading!
      .toLowerCase()
      .replace(/[^\p{L}\p{N}_ -]/gu, '')
      .replaceAll(' ', '-'),
  );
}

function isBroken(page: string, link: string): boolean {
  const [path, anchor] = link.split('#');
  const target = path === '' ? page : join(dirname(page), path!);
  if (!existsSync(join(projectRoot, target))) return true;
  return anchor !== undefined && !anchorsOf(target).includes(anchor);
}

test('every relative link of the manual leads to an existing file and heading', () => {
  const links = PAGES.flatMap(page =>
    [...proseOf(page).matchAll(/\]\((?![a-z]+:)([^)\s]+)\)/g)].map(([, link]) => ({ page, link: link! })),
  );
  expect(links.length).toBeGreaterThan(0);
  expect(links.filter(({ page, link }) => isBroken(page, link))).toEqual([]);
});

test('every repository path in the manual exists', () => {
  // A path with the placeholder NN stands for a file that the reader will create. A fresh clone has no build output.
  const generated = textOf('.gitignore').split(/\r?\n/);
  const paths = PAGES.flatMap(page =>
    [...textOf(page).matchAll(/(?<![\w/.-])(?:src|test|bin|config|docs|\.ci)\/[\w./-]*\w/g)]
      .map(([path]) => ({ page, path }))
      .filter(({ path }) => !path.includes('/NN-') && !generated.includes(`/${path}/`)),
  );
  expect(paths.length).toBeGreaterThan(0);
  expect(paths.filter(({ path }) => !existsSync(join(projectRoot, path)))).toEqual([]);
});

/** The body of each class, interface and object that the sources and the tests' helpers declare, and its base types. */
function declarations(): { name: string; bases: string[]; body: string }[] {
  const declaration =
    /^(?:export )?(?:abstract )?(?:class|interface|const) ([A-Z]\w+)([^;]*?)\{$([\s\S]*?)^\}/gm;
  return ['src', 'test/support']
    .flatMap(folder =>
      readdirSync(join(projectRoot, folder), { recursive: true, encoding: 'utf8' })
        .filter(name => name.endsWith('.ts'))
        .flatMap(name => [...textOf(join(folder, name)).matchAll(declaration)]),
    )
    .map(([, name, head, body]) => ({
      name: name!,
      bases: /\bextends ([\w, ]+?)(?:<| implements|\s*$)/.exec(head!)?.[1]?.split(', ') ?? [],
      body: body!,
    }));
}

test('every Class.member that the manual names is in the sources', () => {
  const declared = declarations();
  const has = (owner: string, member: string): boolean =>
    declared.some(
      ({ name, bases, body }) =>
        name === owner &&
        (new RegExp(`^  (?:[a-z]+ )*\\*?${member}\\b`, 'm').test(body) ||
          bases.some(base => has(base, member))),
    );
  // Pages for users quote the code and the output of other programs, so there only a name that opens a code span counts.
  const names = PAGES.flatMap(page => {
    const start = page.includes('contributors') ? '(?<![\\w./-])' : '(?<=`)';
    const pattern = new RegExp(`${start}([A-Z][a-z]\\w*)\\.(?!(?:java|js|ts|md|yaml)\\b)([a-z]\\w*)`, 'g');
    return [...textOf(page).matchAll(pattern)].map(([, owner, member]) => ({
      page,
      owner: owner!,
      member: member!,
    }));
  });
  expect(names.length).toBeGreaterThan(0);
  const isBuiltIn = (owner: string, member: string): boolean =>
    member in Object(Reflect.get(globalThis, owner));
  expect(names.filter(({ owner, member }) => !has(owner, member) && !isBuiltIn(owner, member))).toEqual([]);
});

test('every alert links to its own troubleshooting entry, and every such entry has an alert', () => {
  const page = 'docs/operators/TROUBLESHOOTING.md';
  const rules = textOf('config/prometheus-rules.yml').split('- alert: ').slice(1);
  const anchors = rules.map(rule => rule.split('\n')[0]!.toLowerCase());
  expect(rules.map(rule => /runbook_url: "(.*)"/.exec(rule)?.[1])).toEqual(
    anchors.map(anchor => `${page}#${anchor}`),
  );
  expect(
    anchorsOf(page)
      .filter(anchor => anchor.startsWith('kafka'))
      .sort(),
  ).toEqual(anchors.sort());
});

test('every troubleshooting entry fits on a screen of 30 lines', () => {
  const entries = textOf('docs/operators/TROUBLESHOOTING.md').split(/^#+ /m);
  expect(entries.filter(entry => entry.trim().split('\n').length > 30)).toEqual([]);
});

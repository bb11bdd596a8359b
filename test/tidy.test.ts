import { readdirSync, readFileSync, statSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, test } from 'vitest';

/* The rules of the house that a machine can check. There are no lists of exceptions. */

const root = dirname(dirname(fileURLToPath(import.meta.url)));

/** The layers: a folder imports only from folders of lower rank. */
const RANKS: readonly (readonly string[])[] = [
  ['common/base'],
  ['common/runtime'],
  ['common/config', 'common/compression', 'common/protocol'],
  ['common/record', 'common/security', 'common/schemas', 'broker/memory'],
  ['broker/log', 'broker/raft'],
  ['broker/delay', 'broker/metadata', 'common/client'],
  [
    'broker/controller',
    'broker/replication',
    'broker/coordinator',
    'broker/quorum',
    'programs/diagnosis',
    'programs/decoding',
  ],
  ['broker/access', 'broker/channels', 'broker/telemetry', 'programs/search'],
  [
    'broker/auto-topics',
    'broker/healing',
    'broker/membership',
    'broker/mirror',
    'broker/record-checks',
    'broker/share-delivery',
  ],
  ['broker/tiered'],
  ['broker/backup'],
  ['broker/server'],
  ['programs/nodes'],
  ['programs/restore', 'programs/console', 'programs/support', 'programs/apply'],
  ['programs/registry', 'programs/erasure'],
  ['programs/local-cluster'],
  ['programs/tools', 'cluster'],
];

/** Stands for the files that lie directly in a folder. */
const OWN_FILES = '.';

/**
 * The layers inside a folder: a part imports only from parts of lower rank. In folders that are not listed, the subfolders
 * may import each other in any direction that forms no cycle.
 */
const INNER_RANKS: Readonly<Record<string, readonly (readonly string[])[]>> = {
  src: [['common'], ['broker'], ['programs'], ['cluster']],
  'src/broker/log': [
    ['format'],
    ['disk'],
    ['journal', 'segment'],
    ['producers'],
    ['state'],
    ['append', 'read', 'recovery'],
    [OWN_FILES],
    ['cleaner'],
    ['directories'],
    ['erasure'],
  ],
  'src/broker/server': [['quotas'], ['network'], ['services'], ['handlers', 'metrics'], ['wiring']],
  'src/broker/healing': [['corruption', 'health'], ['handover'], ['repair', 'replacement'], [OWN_FILES]],
  'src/broker/mirror': [['shared'], ['control', 'source'], ['copy', 'sync'], [OWN_FILES]],
  'src/broker/raft': [[OWN_FILES], ['core'], ['storage'], ['driver']],
  'src/common/client': [
    ['connection'],
    ['cluster'],
    ['admin', 'producer', 'consumer'],
    ['reassignment', 'perf', 'schemas'],
  ],
  'src/programs/diagnosis': [[OWN_FILES], ['why'], ['health'], ['doctor', 'migration']],
  'src/programs/nodes': [
    [OWN_FILES],
    ['host', 'check'],
    ['format'],
    ['bundle'],
    ['security', 'recovery', 'container'],
    ['install'],
    ['maintenance', 'service'],
  ],
  'src/programs/tools': [['frame'], ['odradek', 'kafka', 'docs'], [OWN_FILES]],
  'src/programs/tools/kafka': [
    ['common'],
    [
      'cluster',
      'configs',
      'console',
      'dump',
      'groups',
      'metadata-shell',
      'perf',
      'replicas',
      'security',
      'topics',
      'verifiable',
    ],
    [OWN_FILES],
  ],
};

/** What may stand at the top, besides names that begin with a dot. Git ignores the last four. */
const TOP_LEVEL = [
  ...['LICENSE', 'README.md', 'bin', 'config', 'docs', 'package-lock.json', 'package.json', 'src', 'test'],
  ...['tsconfig.json', 'data', 'dist', 'node_modules', 'release', 'secure'],
];

const LINE_MAX = 120;
const FILE_LINES_MAX = 900;

/** The console's page is a program of its own, which runs in a browser. */
const PAGE = 'src/programs/console/page/';

/** Effects that only src/common/runtime/node/ may have. */
const EFFECTS: readonly RegExp[] = [
  /\bDate\b(?!')/,
  /(?<!\.)\bperformance\./,
  /\bsetTimeout\b/,
  /\bsetInterval\b/,
  /\bsetImmediate\b/,
  /\bqueueMicrotask\b/,
  /\bprocess\.nextTick\b/,
  /\bprocess\.hrtime\b/,
  /\bMath\.random\b/,
  /\bcrypto\.(random|getRandom)/,
  /\brandom(Bytes|Fill|Int|UUID)\b.*from 'node:crypto'/,
  /'node:(fs|net|tls|dgram|http|https|worker_threads|cluster|timers|perf_hooks)(\/[a-z]+)?'/,
];

/** Parts of the process that only the commands may touch. */
const PROCESS = /\bprocess\.(exit|exitCode|argv|on|once|kill|stdout|stderr|stdin|cwd|env|chdir)\b/;

/** What is never needed. */
const NEVER: readonly RegExp[] = [
  /\beval\(/,
  /@ts-(ignore|nocheck|expect-error)/,
  /(?<![-/])\bconsole\./,
  // It leaks the peer's issuers: use `certificateOfPeer`.
  /\.getPeerX509Certificate\b/,
];

/** Inline forms of `nextTurn`, `sleep` and `Backoff`. They may span lines. */
const INLINE_WAITS: readonly RegExp[] = [
  /new Promise(?:<\w+>)?\(\s*(\w+) =>[\s{]*(?:const \w+ = )?[\w.!]+\.(?:soon\(|after\([^;]*?,\s*)\1,?\s*\)/g,
  /(?:Ms|_MS|\.ms'\)) \* \d+ \*\* [a-zA-Z(]/g,
  /\b([\w.]*Ms) = Math\.min\((?:[\w.]+, )?(?:\d+ \* [\w.]*Ms|\1 \* \d+)\b|Ms \*= \d/g,
];

/** Forms of a loop that yields after a number of steps, whatever they cost. */
const YIELDS_BY_COUNT = /_PER_TURN\b|[a-z]PerTurn\b|% [\w.]+ === 0\) (yield;|await .*([tT]urn|next))/;

interface SourceFile {
  /** From the root, with slashes. */
  readonly path: string;
  readonly text: string;
  /** The text with comments blanked out, line by line. */
  readonly code: string;
}

/** What installing makes. */
const GENERATED = /\/node_modules$|^src\/native\/build$/;

const sources = filesUnder('src', /\.ts$/).map(readSource);
const tests = filesUnder('test', /\.(ts|mjs)$/).map(readSource);

function filesUnder(folder: string, pattern: RegExp): string[] {
  return readdirSync(join(root, folder), { withFileTypes: true }).flatMap(entry => {
    const path = `${folder}/${entry.name}`;
    if (entry.isDirectory()) return GENERATED.test(path) ? [] : filesUnder(path, pattern);
    return pattern.test(entry.name) ? [path] : [];
  });
}

function readSource(path: string): SourceFile {
  const text = readFileSync(join(root, path), 'utf8');
  const blank = (comment: string): string => comment.replace(/[^\n]/g, ' ');
  const code = text
    .replace(/\/\*[\s\S]*?\*\//g, blank)
    .replace(/(^|[^:'"`])\/\/.*$/gm, (match, before) => before + blank(match.slice(before.length)));
  return { path, text, code };
}

/** The lines of all files in which the pattern is found, as `path:line: text`. */
function found(files: readonly SourceFile[], pattern: RegExp, what: 'code' | 'text' = 'code'): string[] {
  return files.flatMap(file =>
    file[what]
      .split('\n')
      .flatMap((line, index) =>
        pattern.test(line) ? [`${file.path}:${index + 1}: ${line.trim().slice(0, 100)}`] : [],
      ),
  );
}

function inlineWaitsIn(code: string): string[] {
  return INLINE_WAITS.flatMap(form => code.match(form) ?? []);
}

/** The files that a file imports, and whether only their types. */
function importsOf(file: SourceFile): string[] {
  const specifiers = file.code.matchAll(/(?:\bfrom|\bimport)\s*\(?\s*'(\.[^']*)'|new URL\('(\.[^']*)'/g);
  return [...specifiers].map(([, imported, located]) => {
    const path = relative(root, resolve(root, dirname(file.path), imported ?? located!));
    return path.replace(/\.js$/, '.ts');
  });
}

/** The layer that holds a file, as {@link RANKS} names it. */
function layerOf(path: string): string | undefined {
  return RANKS.flat().find(layer => path.startsWith(`src/${layer}/`));
}

function rankOf(path: string): number {
  const layer = layerOf(path);
  return RANKS.findIndex(layers => layers.some(each => each === layer));
}

/** The subfolder of `folder` that holds a file, or {@link OWN_FILES}; `undefined` for a file outside of `folder`. */
function partOf(folder: string, path: string): string | undefined {
  if (!path.startsWith(`${folder}/`)) return undefined;
  const [first, ...rest] = path.slice(folder.length + 1).split('/');
  return rest.length === 0 ? OWN_FILES : first;
}

const imports = new Map(sources.map(file => [file.path, importsOf(file)]));

/** The imports that lead from one part of `folder` to another. */
function importsBetweenParts(folder: string): { from: string; to: string; text: string }[] {
  return [...imports].flatMap(([path, targets]) => {
    const from = partOf(folder, path);
    if (from === undefined) return [];
    return targets.flatMap(target => {
      const to = partOf(folder, target);
      return to === undefined || to === from ? [] : [{ from, to, text: `${path} imports ${target}` }];
    });
  });
}

/** The cycles of a directed graph, each as the path from a node back to that node. */
function cyclesIn(nodes: Iterable<string>, successorsOf: (node: string) => Iterable<string>): string[][] {
  const finished = new Set<string>();
  const cycles: string[][] = [];
  const follow = (node: string, way: readonly string[]): void => {
    const at = way.indexOf(node);
    if (at >= 0) cycles.push([...way.slice(at), node]);
    if (at >= 0 || finished.has(node)) return;
    for (const next of successorsOf(node)) follow(next, [...way, node]);
    finished.add(node);
  };
  for (const node of nodes) follow(node, []);
  return cycles;
}

describe('the layers', () => {
  test('hold all sources', () => {
    const strays = sources.filter(file => layerOf(file.path) === undefined);
    expect(strays.map(file => file.path)).toEqual([]);
  });

  test('import only from lower ones', () => {
    const wrong = sources.flatMap(file =>
      importsOf(file)
        .filter(path => layerOf(path) !== layerOf(file.path) && rankOf(path) >= rankOf(file.path))
        .map(path => `${file.path} imports ${path}`),
    );
    expect(wrong).toEqual([]);
  });

  test('import files that are there', () => {
    const known = new Set(sources.map(file => file.path));
    const wrong = sources.flatMap(file =>
      importsOf(file)
        .filter(path => !known.has(path))
        .map(path => `${file.path} imports ${path}`),
    );
    expect(wrong).toEqual([]);
  });
});

describe('the parts of a folder', () => {
  test.each(Object.entries(INNER_RANKS))(
    '%s: have ranks, and import only from lower ones',
    (folder, ranks) => {
      const rank = (part: string): number => ranks.findIndex(parts => parts.includes(part));
      const parts = new Set(sources.flatMap(({ path }) => partOf(folder, path) ?? []));
      expect([...parts].sort()).toEqual(ranks.flat().sort());
      const wrong = importsBetweenParts(folder).filter(({ from, to }) => rank(to) >= rank(from));
      expect(wrong.map(({ text }) => text)).toEqual([]);
    },
  );

  // A folder's own files are left out: they hold both the types that its subfolders share and the class that joins them.
  test('are subfolders that import each other without a cycle', () => {
    const folders = new Set(sources.flatMap(({ path }) => [dirname(path), dirname(dirname(path))]));
    const cycles = [...folders].flatMap(folder => {
      const edges = importsBetweenParts(folder).filter(
        ({ from, to }) => from !== OWN_FILES && to !== OWN_FILES,
      );
      const successorsOf = (part: string): Set<string> =>
        new Set(edges.filter(({ from }) => from === part).map(({ to }) => to));
      return cyclesIn(new Set(edges.map(({ from }) => from)), successorsOf).map(cycle =>
        cycle
          .slice(1)
          .map((part, index) => edges.find(({ from, to }) => from === cycle[index] && to === part)!.text),
      );
    });
    expect(cycles).toEqual([]);
  });
});

describe('imports', () => {
  test('never lead back to where they began', () => {
    const cycles = cyclesIn(imports.keys(), path => imports.get(path) ?? []);
    expect(cycles.map(cycle => cycle.join(' -> '))).toEqual([]);
  });
});

/** The folders of test/ that hold several suites. Each of the others is one suite. */
const GROUPS_OF_SUITES = ['faults', 'interop', 'programs', 'release'];

function suiteOf(path: string): string {
  const folders = dirname(path).split('/');
  return folders.slice(0, GROUPS_OF_SUITES.includes(folders[1]!) ? 3 : 2).join('/');
}

test('every helper is in a folder of test/support/', () => {
  const entries = readdirSync(join(root, 'test/support'), { withFileTypes: true });
  expect(entries.filter(entry => !entry.isDirectory()).map(({ name }) => name)).toEqual([]);
});

test('suites import from support/, not from each other, and support/ imports from no suite', () => {
  const wrong = tests.flatMap(file =>
    importsOf(file)
      .filter(path => path.startsWith('test/') && !path.startsWith('test/support/'))
      .filter(path => suiteOf(path) !== suiteOf(file.path))
      .map(path => `${file.path} imports ${path}`),
  );
  expect(wrong).toEqual([]);
});

test('only ClusterProcess creates the process of a node, and no other kind of process runs a launch', () => {
  const pathsWith = (...patterns: RegExp[]): string[] =>
    tests.filter(({ code }) => patterns.every(each => each.test(code))).map(({ path }) => path);
  expect(pathsWith(/\bBrokerProcess\.create\(/)).toEqual(['test/support/processes/cluster-process.ts']);
  expect(pathsWith(/\bextends\sServerProcess\b/, /\.command\(/)).toEqual([
    'test/support/processes/broker-process.ts',
  ]);
});

describe('sources', () => {
  const pure = sources.filter(
    ({ path }) => !path.startsWith('src/common/runtime/node/') && !path.startsWith(PAGE),
  );

  test('have effects through the runtime only', () => {
    for (const effect of EFFECTS) expect(found(pure, effect), String(effect)).toEqual([]);
  });

  test('leave the process to the commands', () => {
    const others = pure.filter(file => !file.path.startsWith('src/programs/tools/'));
    expect(found(others, PROCESS)).toEqual([]);
  });

  test('reach the parts of a log only inside log/', () => {
    const outside = sources.filter(({ path }) => /^src\/broker\/(?!log\/)/.test(path));
    const parts =
      /[\w)?!]\.(local|cutter|roller)\b(?!\.retention)|[{,] (local|cutter|roller)\b[^=;]*\} = [\w.]*log\b/;
    expect(found(outside, parts)).toEqual([]);
    expect(found(outside, /[lL]og[?!]?\.(compaction|checkpoints|lifeCycle)\b(?!\.lag)/)).toEqual([]);
    expect(found(outside, /\b(LocalLog|LogState|LogCutter|LogRoller)\b/)).toEqual([]);
  });

  test('have none of what is never good', () => {
    for (const pattern of NEVER) expect(found(sources, pattern), String(pattern)).toEqual([]);
  });

  test('wait through nextTurn, sleep and Backoff', () => {
    const others = pure.filter(({ path }) => !/\/(waits|backoff)\.ts$/.test(path));
    expect(others.flatMap(({ path, code }) => inlineWaitsIn(code).map(form => `${path}: ${form}`))).toEqual(
      [],
    );
  });

  test.each([
    'await new Promise<void>(resolve => this.runtime.timers.soon(resolve));',
    'return new Promise(end => timers.after(Math.min(LOOK_MS, waitMs / 4), end));',
    'await new Promise<void>(resolve => {\n  const timer = timers.after(waitMs, resolve);\n});',
    'const delayMs = Math.min(MAX_MS, FIRST_MS * 2 ** failures);',
    'this.pauseMs = Math.min(2 * this.pauseMs, MAX_MS);',
    'delayMs *= 2;',
  ])('may not wait like this: %j', code => {
    expect(inlineWaitsIn(code)).toHaveLength(1);
  });

  test('yield by the time in runtime.turns, not by a count', () => {
    expect(found(pure, YIELDS_BY_COUNT)).toEqual([]);
  });

  test('keep no mutable state in modules', () => {
    expect(found(sources, /^(export )?(let|var) /)).toEqual([]);
  });

  test('are each imported by another one, or are an entry', () => {
    const imported = new Set([...sources, ...tests].flatMap(importsOf));
    const scripts = [...filesUnder('bin', /./), 'package.json']
      .map(path => readFileSync(join(root, path), 'utf8'))
      .join('\n');
    const isEntry = (path: string): boolean =>
      scripts.includes(path.replace(/^src/, 'dist').replace(/\.ts$/, '.js'));
    const dead = sources.map(file => file.path).filter(path => !imported.has(path) && !isEntry(path));
    expect(dead).toEqual([]);
  });
});

describe("the console's page", () => {
  const page = sources.filter(({ path }) => path.startsWith(PAGE));

  test('imports only types from outside its folder, and no other source imports it', () => {
    const wrong = sources.flatMap(file => {
      const isPage = page.includes(file);
      const code = isPage ? file.code.replace(/^import type [^;]*;/gm, '') : file.code;
      return importsOf({ ...file, code })
        .filter(path => path.startsWith(PAGE) !== isPage)
        .map(path => `${file.path} imports ${path}`);
    });
    expect(wrong).toEqual([]);
  });

  test('never turns text into markup or style', () => {
    expect(found(page, /innerHTML|outerHTML|insertAdjacentHTML|\bstyle=/i)).toEqual([]);
  });
});

describe('all files', () => {
  const files = [...sources, ...tests, ...filesUnder('bin', /./).map(readSource)];

  test('have names in kebab case', () => {
    const wrong = files.filter(
      file =>
        !/^[a-z0-9]+(-[a-z0-9]+)*(\.(test|slow\.test|check|config))?(\.(ts|mjs|cjs|sh))?$/.test(
          file.path.split('/').at(-1)!,
        ),
    );
    expect(wrong.map(file => file.path)).toEqual([]);
  });

  test(`have lines of at most ${LINE_MAX} characters`, () => {
    const comments = files.filter(file => file.path.startsWith('src/') || file.path.startsWith('bin/'));
    // The formatter cannot break a long string or template.
    const isString = (line: string): boolean => /['"`]/.test(line);
    const wrong = comments.flatMap(file =>
      file.text
        .split('\n')
        .flatMap((line, index) =>
          line.length > LINE_MAX && !isString(line) ? [`${file.path}:${index + 1}`] : [],
        ),
    );
    expect(wrong).toEqual([]);
  });

  test(`have at most ${FILE_LINES_MAX} lines`, () => {
    const wrong = sources.filter(file => file.text.split('\n').length > FILE_LINES_MAX);
    expect(wrong.map(file => file.path)).toEqual([]);
  });

  test('reach dist/ only through built-program.ts, if `npm test` or `npm run test:slow` loads them', () => {
    const unbuilt = tests.filter(
      ({ path, text }) =>
        /^test\/support\/|\.test\.ts$/.test(path) && !/built-program|^test\/tidy/.test(path + text),
    );
    expect(found(unbuilt, /['"`/]dist\/|bin\/odradek\.mjs/)).toEqual([]);
  });

  test('wait through support/runner/until.ts, not through the helpers of vi, which give up after one second', () => {
    expect(found(tests, /\bvi\.wait(For|Until)\b/)).toEqual([]);
  });

  test('have nothing left to do', () => {
    // Put together so that this line is not one of them.
    const marks = new RegExp(
      `\\b(${['TO', 'FIX', 'XX', 'HA'].map((half, index) => half + ['DO', 'ME', 'X', 'CK'][index]).join('|')})\\b`,
    );
    expect(found(files, marks, 'text')).toEqual([]);
  });

  test('name no place of the machine they were written on', () => {
    const places = new RegExp(
      ['/wor' + 'k/', '/tmp/(ak|brief)' + '\\b', '/home/[a-z]', '/Users/[a-z]'].join('|'),
    );
    const documents = [
      ...filesUnder('docs', /\.md$/),
      ...filesUnder('config', /./),
      'README.md',
      'package.json',
      'package-lock.json',
    ];
    expect(found([...files, ...documents.map(readSource)], places, 'text')).toEqual([]);
  });
});

test('the tarball bundles its dependencies by name, because Yarn 1 fails on `true`', () => {
  const { dependencies, bundleDependencies } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  // These two have a package for each platform, and a bundle would hold only that of the machine which packs.
  expect([...bundleDependencies, 'koffi', 'snappy'].sort()).toEqual(Object.keys(dependencies));
});

test('tests are named and described by behaviour, not by a number in a list', () => {
  expect(found(tests, /['"`](case|row|item|scenario) \d+\w?: |\bthreat rows? \d/i, 'text')).toEqual([]);
});

test('every folder of test/ is a suite that docs/contributors/CONTRIBUTING.md explains', () => {
  const page = readFileSync(join(root, 'docs/contributors/CONTRIBUTING.md'), 'utf8');
  const folders = readdirSync(join(root, 'test'), { withFileTypes: true }).filter(entry =>
    entry.isDirectory(),
  );
  expect(folders.map(({ name }) => name).filter(name => !page.includes(`| \`${name}/`))).toEqual([]);
});

test('every invariant that the code cites is in docs/contributors/INVARIANTS.md', () => {
  const page = readFileSync(join(root, 'docs/contributors/INVARIANTS.md'), 'utf8');
  const cited = [...sources, ...tests].flatMap(
    ({ text }) => text.match(/\b(?:[SRMTGX]|(?<![-"])B)[1-9]\d?\b/g) ?? [],
  );
  expect([...new Set(cited)].filter(name => !page.includes(`| ${name} |`))).toEqual([]);
});

test('the top level holds what it may hold', () => {
  const there = readdirSync(root).filter(name => !name.startsWith('.'));
  expect(there.filter(name => !TOP_LEVEL.includes(name))).toEqual([]);
  for (const name of ['src', 'test', 'bin', 'config', 'docs'])
    expect(statSync(join(root, name)).isDirectory()).toBe(true);
});

/*
 * Joins the modules of the `odradek` command in dist/ into a few files, dist/bundle/, for load-program.mjs to run. Node
 * resolves, reads and compiles each module by itself: a node that starts from 600 modules needs twice the CPU time. If
 * there is no bundler for this machine, the command runs from its modules. Worker threads and programs that import the
 * package always do.
 *
 * Also builds the console's page from its sources: dist/programs/console/page/app.js and the files beside it.
 */
import { copyFileSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, relative, sep } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = dirname(dirname(fileURLToPath(import.meta.url)));
const dist = join(root, 'dist');
const entry = join(dist, 'programs', 'tools', 'odradek.js');
const program = join(dist, 'bundle');

/** Keeps the URL of each module, by which it finds workers and packages, although its code is in another file. */
const originalUrls = {
  name: 'original-urls',
  /** @type {(code: string, id: string) => string | null} */
  transform(code, id) {
    if (!code.includes('import.meta.url')) return null;
    const path = relative(program, id).replaceAll(sep, '/');
    return code.replaceAll('import.meta.url', `new URL(${JSON.stringify(path)}, import.meta.url).href`);
  },
};

/** Routes dynamic imports through the loader, because code from the V8 cache cannot call `import()`. */
const importsOfLoader = {
  name: 'imports-of-loader',
  /** @type {(code: string) => string} */
  renderChunk: code => code.replaceAll(/\bimport\(/g, 'importModule('),
};

async function loadBundler() {
  try {
    return await import('rolldown');
  } catch (error) {
    const effect = 'starts will take longer and the console has no page';
    process.stderr.write(`odradek: ${effect}, because the bundler does not load: ${error}\n`);
    return undefined;
  }
}

async function bundleProgram(bundler) {
  const bundle = await bundler.rolldown({
    input: entry,
    platform: 'node',
    // Packages are loaded from node_modules.
    external: id => !/^([./]|[A-Za-z]:)/.test(id),
    plugins: [originalUrls, importsOfLoader],
  });
  // Without the comments a file is all Latin-1: V8 stores it with one byte for each character instead of two.
  await bundle.write({
    dir: program,
    format: 'cjs',
    entryFileNames: '[name].cjs',
    chunkFileNames: '[name].cjs',
    comments: false,
  });
  writeFileSync(
    entry,
    `import { fileURLToPath } from 'node:url';
import { loadProgram } from '../../../bin/load-program.mjs';

loadProgram(fileURLToPath(new URL('../../bundle', import.meta.url)), 'odradek.cjs', process.argv[2]);
`,
  );
}

async function bundlePage(bundler) {
  const source = join(root, 'src', 'programs', 'console', 'page');
  const page = join(dist, 'programs', 'console', 'page');
  rmSync(page, { recursive: true, force: true });
  const bundle = await bundler.rolldown({ input: join(source, 'app.ts'), platform: 'browser' });
  const { output } = await bundle.write({
    dir: page,
    format: 'esm',
    minify: true,
    postBanner: '/*! The licenses of the bundled packages are in licenses.txt. */',
  });
  writeFileSync(join(page, 'licenses.txt'), licensesOf(output[0].moduleIds));
  for (const name of ['index.html', 'icon.svg']) copyFileSync(join(source, name), join(page, name));
  const sheets = readdirSync(join(source, 'styles'))
    .sort()
    .map(name => readFileSync(join(source, 'styles', name), 'utf8'));
  writeFileSync(join(page, 'app.css'), sheets.join('').replace(/\/\*.*?\*\/|\n\s*/gs, ' '));
}

/** The name, version and license text of each package that one of the modules belongs to. */
function licensesOf(modulePaths) {
  const folders = modulePaths.flatMap(path => path.match(/^.*node_modules[\\/][^\\/]+/) ?? []);
  const notices = [...new Set(folders)].sort().map(folder => {
    const { name, version } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));
    return `${name} ${version}\n\n${readFileSync(join(folder, 'LICENSE'), 'utf8')}`;
  });
  return notices.join(`\n${'-'.repeat(80)}\n`);
}

rmSync(program, { recursive: true, force: true });
const bundler = await loadBundler();
if (bundler !== undefined) await Promise.all([bundleProgram(bundler), bundlePage(bundler)]);

/*
 * Joins the modules in dist/ into a few files, dist/bundle/, from which the `odradek` command, `createCluster` and the
 * worker threads run. Node resolves, reads and compiles each module by itself: a node that starts from 600 modules
 * needs twice the CPU time.
 *
 * Also builds the console's page from its sources: dist/programs/console/page/app.js and the files beside it.
 */
import { copyFileSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, relative, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { rolldown } from 'rolldown';

const root = join(dirname(fileURLToPath(import.meta.url)), '..', '..');
const dist = join(root, 'dist');
const entry = join(dist, 'programs', 'tools', 'odradek.js');
const program = join(dist, 'bundle');
const library = join(dist, 'cluster', 'create-cluster.js');
const unpacked = join(dist, '.npmignore');

/** The parts of dist/ that go into the package. The other modules stay for the tests. */
const PACKED = [
  'build.json',
  'bundle/*.cjs',
  'cluster/*js',
  'cluster/*.d.mts',
  'commonjs/**',
  'programs/console/page/*',
  'common/runtime/node/platform/tuning.js',
  'programs/tools/odradek.js',
];

/** A module names itself like this if worker threads import it. */
const TASK_MODULE = 'module: import.meta.url';
const WORKER = 'node-executor-worker';

const pathFrom = (folder, path) => relative(folder, path).replaceAll(sep, '/');
const taskName = path => pathFrom(dist, path).replaceAll('/', '-').replace(/\.js$/, '');

/** The modules that are loaded from outside, by their names in the bundle. */
function entries() {
  const modules = readdirSync(dist, { recursive: true })
    .filter(name => name.endsWith('.js'))
    .sort()
    .map(name => join(dist, name));
  const tasks = modules.filter(path => readFileSync(path, 'latin1').includes(TASK_MODULE));
  return {
    odradek: entry,
    'create-cluster': library,
    [WORKER]: modules.find(path => basename(path) === `${WORKER}.js`),
    ...Object.fromEntries(tasks.map(path => [taskName(path), path])),
  };
}

/** Points workers to the bundle. Otherwise keeps the URL of each module, by which it finds packages and files. */
const moduleUrls = {
  name: 'module-urls',
  /** @type {(code: string, id: string) => string | null} */
  transform(code, id) {
    if (!code.includes('import.meta.url')) return null;
    const urlOf = path => `new URL(${JSON.stringify(path)}, import.meta.url).href`;
    return code
      .replace(`./${WORKER}.js`, pathFrom(dirname(id), join(program, `${WORKER}.cjs`)))
      .replaceAll(/(module: )?import\.meta\.url/g, found =>
        found === TASK_MODULE ? `module: ${urlOf(`${taskName(id)}.cjs`)}` : urlOf(pathFrom(program, id)),
      );
  },
};

/** Under load-program.mjs, routes dynamic imports through it, because code from the V8 cache cannot call `import()`. */
const importsOfLoader = {
  name: 'imports-of-loader',
  /** @type {(code: string) => string} */
  renderChunk: code =>
    code.replaceAll(/\bimport\(/g, '(typeof importModule === "function" ? importModule : id => import(id))('),
};

async function bundleProgram() {
  const bundle = await rolldown({
    input: entries(),
    preserveEntrySignatures: 'allow-extension',
    platform: 'node',
    // Packages are loaded from node_modules.
    external: id => !/^([./]|[A-Za-z]:)/.test(id),
    plugins: [moduleUrls, importsOfLoader],
  });
  // Without the comments a file is all Latin-1: V8 stores it with one byte for each character instead of two.
  await bundle.write({
    dir: program,
    format: 'cjs',
    strict: true,
    entryFileNames: '[name].cjs',
    chunkFileNames: '[name].cjs',
    comments: false,
  });
  writeFileSync(
    entry,
    `import { fileURLToPath } from 'node:url';
import { loadProgram } from '../../../bin/load-program.mjs';
import { tuneProcess } from '../../common/runtime/node/platform/tuning.js';

tuneProcess();
loadProgram(fileURLToPath(new URL('../../bundle', import.meta.url)), 'odradek.cjs', process.argv[2]);
`,
  );
  writeFileSync(library, "export { createCluster } from '../bundle/create-cluster.cjs';\n");
  writeFileSync(unpacked, ['*.*', ...PACKED.map(pattern => `!/${pattern}`), ''].join('\n'));
}

async function bundlePage() {
  const source = join(root, 'src', 'programs', 'console', 'page');
  const page = join(dist, 'programs', 'console', 'page');
  rmSync(page, { recursive: true, force: true });
  const bundle = await rolldown({ input: join(source, 'app.ts'), platform: 'browser' });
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

for (const path of [program, unpacked]) rmSync(path, { recursive: true, force: true });
writeFileSync(library.replace(/js$/, 'd.mts'), "export * from '../commonjs/cluster/create-cluster.js';\n");
await Promise.all([bundleProgram(), bundlePage()]);

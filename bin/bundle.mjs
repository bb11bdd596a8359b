/*
 * Joins the modules of the `odradek` command in dist/ into a few files, dist/program/, for load-program.mjs to run. Node
 * resolves, reads and compiles each module by itself: a node that starts from 600 modules needs twice the CPU time. If
 * there is no bundler for this machine, the command runs from its modules. Worker threads and programs that import the
 * package always do.
 */
import { rmSync, writeFileSync } from 'node:fs';
import { dirname, join, relative, sep } from 'node:path';
import { fileURLToPath } from 'node:url';

const dist = join(dirname(dirname(fileURLToPath(import.meta.url))), 'dist');
const entry = join(dist, 'tools', 'odradek.js');
const program = join(dist, 'program');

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
    process.stderr.write(`odradek: starts will take longer, because the bundler does not load: ${error}\n`);
    return undefined;
  }
}

rmSync(program, { recursive: true, force: true });
const bundler = await loadBundler();
if (bundler !== undefined) {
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
import { loadProgram } from '../../bin/load-program.mjs';

loadProgram(fileURLToPath(new URL('../program', import.meta.url)), 'odradek.cjs', process.argv[2]);
`,
  );
}

/* Makes the .deb and the .rpm of a release, from the files in config/packages/. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { installedFiles } from './installed-files.mjs';
import { fetchNfpm, filesIn, read, root, run } from './release-parts.mjs';
import { isNotice } from './shipped-parts.mjs';

const ARCHITECTURES = { x64: { deb: 'amd64', rpm: 'x86_64' }, arm64: { deb: 'arm64', rpm: 'aarch64' } };
/** How the scripts in bin/ call the command. */
const COMMAND_IN_SCRIPT = '"$(dirname "$(readlink -f "$0")")/odradek.mjs"';

const source = name => String(read(`config/packages/${name}`));

/** The files of /usr/bin. */
function commands() {
  const scripts = filesIn('bin')
    .filter(name => /^bin\/kafka-.*\.sh$/.test(name))
    .map(name => [basename(name), String(read(name)).replace(COMMAND_IN_SCRIPT, '/usr/bin/odradek')]);
  const own = [
    ['odradek', source('odradek.sh')],
    ['kafka-server-start.sh', source('kafka-server-start.sh')],
  ];
  return [...new Map([...scripts, ...own])];
}

function completions() {
  const script = shell => run(process.execPath, ['bin/odradek.mjs', 'completion', shell]);
  // zsh runs the file in place of the first completion.
  return [
    ['bash', script('bash')],
    ['fish', script('fish')],
    ['zsh', `#compdef odradek\n${script('zsh')}_odradek "$@"\n`],
  ];
}

/** The license of Odradek, followed by those of the bundled software. */
function copyright(files) {
  return files
    .filter(([name]) => isNotice(name))
    .map(([name, text]) => `==> /usr/lib/odradek/${name} <==\n\n${text}\n`)
    .join('\n');
}

/** The files of /usr/lib/odradek, except for Node's binary. */
function library(arch, version, node) {
  const manifest = { ...JSON.parse(read('package.json')), version };
  const files = new Map([
    ['LICENSE', read('LICENSE')],
    ...installedFiles(arch, version, node),
    ...filesIn('docs').map(name => [name, read(name)]),
    ['bin/odradek.mjs', source('odradek.mjs')],
    ['package.json', `${JSON.stringify(manifest, null, 2)}\n`],
  ]);
  return [...files];
}

/** Writes the packages for the processor `arch` to `output`, and returns their names. A format is 'deb' or 'rpm'. */
export function buildLinuxPackages({ output, version, arch, formats, node }) {
  const nfpm = fetchNfpm();
  const work = fs.mkdtempSync(join(tmpdir(), 'odradek-package-'));
  const write = (folder, files, mode = 0o644) => {
    for (const [name, contents] of files) {
      fs.mkdirSync(dirname(join(work, folder, name)), { recursive: true });
      fs.writeFileSync(join(work, folder, name), contents, { mode });
    }
  };
  // The packages take the modes of these files.
  const umask = process.umask(0o022);
  try {
    const files = library(arch, version, node);
    write('lib', files);
    write('lib', [['node', node.binary]], 0o755);
    write('commands', commands(), 0o755);
    write('completions', completions());
    write('.', [
      ['copyright', copyright(files)],
      ['needrestart.conf', source('needrestart.conf')],
    ]);
    const functions = source('scripts.sh').replace('@VERSION@', version);
    for (const name of ['after_install', 'before_removal', 'after_removal'])
      write('scripts', [[name, `${functions}\n${name} "$@"\n`]]);

    const { deb, rpm } = ARCHITECTURES[arch];
    const names = { deb: `odradek_${version}_${deb}.deb`, rpm: `odradek-${version}-1.${rpm}.rpm` };
    const config = join(root, 'config/packages/nfpm.yaml');
    const { build } = JSON.parse(read('dist/build.json'));
    if (build.startsWith('0.'))
      process.stderr.write(
        'odradek: without the whole git history, this package sorts before all others of its version.\n',
      );
    for (const format of formats) {
      const args = ['package', '--config', config, '--target', join(output, names[format])];
      run(nfpm, args, work, {
        VERSION: `${version}+${build}`,
        ARCH: deb,
        BUNDLED_NODE: `Node ${node.version} from ${node.origin}`,
      });
    }
    return formats.map(format => names[format]);
  } finally {
    process.umask(umask);
    fs.rmSync(work, { recursive: true });
  }
}

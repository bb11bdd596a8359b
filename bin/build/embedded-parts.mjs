/*
 * The code of third parties that is compiled into the addons of a release. No lock file names it.
 *
 * A release fails for a binary whose package and version have no row here. To write the row of an addon in Rust, run
 * `cargo tree --edges normal,no-proc-macro` on its sources, and copy the licenses of new crates into
 * config/packages/notices.txt. The sources have no lock file, so a crate has a version only if the binary names it.
 */
import { ReleaseError, read } from './release-parts.mjs';

const crates = names => names.split(/\s+/).map(name => ({ type: 'cargo', name }));
const library = (name, details = {}) => ({ type: 'generic', name, ...details });

/** Rust's standard library, napi-rs and the allocator, each with its dependencies. */
const RUST_ADDON = [
  library('rust-std'),
  ...crates('addr2line adler2 cfg-if gimli hashbrown libc memchr miniz_oxide object rustc-demangle'),
  ...crates(`napi napi-sys bitflags ctor futures futures-channel futures-core futures-executor futures-io
    futures-sink futures-task futures-util libloading nohash-hasher pin-project-lite rustc-hash slab`),
  library('mimalloc'),
  ...crates('mimalloc-safe libmimalloc-sys2'),
];

const KOFFI = 'node_modules/koffi/vendor';
const CODECS = 'src/native/build/licenses.txt';

/** The key of a package for one platform lacks the platform. A part without `noticeFile` has a section in notices.txt. */
const EMBEDDED = {
  '@koromix/koffi@3.5.1': [
    library('node-addon-api', { license: 'MIT', noticeFile: `${KOFFI}/node-addon-api/LICENSE.md` }),
    library('node-api-headers', { license: 'MIT', noticeFile: `${KOFFI}/node-api-headers/LICENSE` }),
  ],
  '@napi-rs/snappy@7.4.4': [
    ...RUST_ADDON,
    ...crates('snap itoa serde serde_core serde_json tokio tokio-stream zmij'),
  ],
  // The packages of src/native/.
  'lz4@0.6.5': [library('lz4', { version: '1.9.2', license: 'BSD-2-Clause', noticeFile: CODECS })],
  'node-api-headers@1.9.0': [
    library('node-api-headers', { version: '1.9.0', license: 'MIT', noticeFile: CODECS }),
  ],
  'zstd-napi@0.0.13': [library('zstd', { version: '1.5.7', license: 'BSD-3-Clause', noticeFile: CODECS })],
};

function rowOf(name, version) {
  const key = `${name.replace(/-linux-\w+(-gnu)?$/, '')}@${version}`;
  if (key in EMBEDDED) return EMBEDDED[key];
  throw new ReleaseError(
    `it is not known which code is compiled into ${key}. Give it a row in bin/build/embedded-parts.mjs.`,
  );
}

/** The parts that a binary names itself. Rust keeps the paths of source files for the messages of panics. */
function partsNamedBy(binary) {
  const text = binary.toString('latin1');
  const paths = text.matchAll(/(?:registry\/src\/[\w.-]+|\/rust\/deps)\/([\w-]+?)-(\d+\.\d+\.[\w.+-]+)\//g);
  const compilers = text.matchAll(/rustc version ([\d.]+)/g);
  return [
    ...[...paths].map(([, name, version]) => ({ type: 'cargo', name, version })),
    ...[...compilers].map(([, version]) => library('rust-std', { version })),
  ];
}

/** The parts in the `binaries` of an npm package. `type` is that of a package URL. */
export function partsEmbeddedIn({ name, version }, binaries) {
  if (binaries.length === 0) return [];
  const named = binaries.flatMap(partsNamedBy);
  const others = rowOf(name, version).filter(part => !named.some(each => each.name === part.name));
  return [...named, ...others];
}

/** The parts in Odradek's own addon. */
export const partsOfCodecs = () =>
  Object.entries(JSON.parse(read('src/native/package.json')).dependencies).flatMap(([name, version]) =>
    rowOf(name, version),
  );

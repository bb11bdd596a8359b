/* The Node in the files of a release: a pinned binary from npm, or that of an official archive. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join, resolve } from 'node:path';
import { fetchNode, ReleaseError, run, sha256 } from './release-parts.mjs';

/**
 * The long-term release that the image runs too. It needs glibc 2.28, as RHEL 8 has, and libatomic. The digests are the
 * SHA-256 of bin/node. Raise the version when Node publishes security fixes.
 */
export const NODE_OF_PACKAGES = {
  version: '26.15.1',
  x64: '6ed25b3b5f44fc7cc4802bd4e71535b0a55a0b693f4d60c7f134b0ee06042a33',
  arm64: '62ef2e996f2243b00e542354359321a1fad6325906847ae49f6df1db3c2b5f5b',
};

/**
 * Returns Node's version, its origin in words, and the contents of its binary and license. If there are `archives`, one of
 * them must have the major version of `pin`, so that a release never falls back to npm unnoticed.
 */
export function releaseNode(pin, arch, archives) {
  if (archives.length === 0) return pinnedNode(pin, arch);
  const [major] = pin.version.split('.');
  const pattern = new RegExp(`^node-v(${major}\\.\\d+\\.\\d+)-linux-${arch}\\.tar\\.[gx]z$`);
  const fitting = archives.filter(path => pattern.test(basename(path)));
  if (fitting.length !== 1)
    throw new ReleaseError(
      `this release needs one archive node-v${major}.*-linux-${arch}.tar.xz, and --node names ${fitting.length}. ` +
        'Name exactly one, or make fewer files with --host and --only.',
    );
  return archivedNode(resolve(fitting[0]), pattern.exec(basename(fitting[0]))[1]);
}

/** Returns the paths of the pinned binary, whose digest it has checked, and of its license. */
export function fetchPinnedNode({ version, ...digests }, arch) {
  const paths = fetchNode(version, arch);
  const digest = sha256(fs.readFileSync(paths.binary));
  if (digest !== digests[arch])
    throw new ReleaseError(
      `${paths.binary} has the SHA-256 ${digest}, but ${digests[arch]} is pinned. ` +
        `Delete ${dirname(paths.license)} to download it again, or name an official archive with --node.`,
    );
  return paths;
}

function pinnedNode(pin, arch) {
  const paths = fetchPinnedNode(pin, arch);
  const [binary, license] = [paths.binary, paths.license].map(path => fs.readFileSync(path));
  return { version: pin.version, origin: `the npm package node-linux-${arch}`, binary, license };
}

function archivedNode(path, version) {
  const [name, sums] = [basename(path), join(dirname(path), 'SHASUMS256.txt')];
  const advice = `Download the archive and SHASUMS256.txt of Node ${version} into one folder.`;
  for (const file of [path, sums])
    if (!fs.existsSync(file)) throw new ReleaseError(`${file} does not exist. ${advice}`);
  const digest = sha256(fs.readFileSync(path));
  if (!fs.readFileSync(sums, 'utf8').includes(`${digest}  ${name}`))
    throw new ReleaseError(`${sums} does not list ${name} with its SHA-256, ${digest}. ${advice}`);
  const members = ['bin/node', 'LICENSE'].map(file => `${name.replace(/\.tar\..z$/, '')}/${file}`);
  const work = fs.mkdtempSync(join(tmpdir(), 'odradek-node-'));
  try {
    run('tar', ['-xf', path, ...members], work);
    const [binary, license] = members.map(member => fs.readFileSync(join(work, member)));
    return { version, origin: `the archive ${name}`, binary, license };
  } finally {
    fs.rmSync(work, { recursive: true });
  }
}

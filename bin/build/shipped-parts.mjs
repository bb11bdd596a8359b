/* Finds the parts of third parties in the files of a release, and the notice of each. */
import { basename, dirname } from 'node:path';
import { partsEmbeddedIn, partsOfCodecs } from './embedded-parts.mjs';
import { ReleaseError } from './release-parts.mjs';

const NOTICES = 'config/packages/notices.txt';
const PAGE_NOTICES = 'dist/programs/console/page/licenses.txt';

export const isNotice = path => /^(licen[cs]e|notice|copying)/i.test(basename(path));
const packageFolderOf = path => /^.*node_modules\/(@[^/]+\/)?[^/]+(?=\/)/.exec(path)?.[0];
const isBinary = bytes => ['\x7fELF', '\0asm'].includes(bytes.toString('latin1', 0, 4));

function npmPackages(files) {
  const paths = [...files.keys()];
  const packages = [...new Set(paths.flatMap(path => packageFolderOf(path) ?? []))].map(folder => {
    const own = paths.filter(path => path.startsWith(folder) && packageFolderOf(path) === folder);
    return {
      manifest: JSON.parse(files.get(`${folder}/package.json`)),
      noticeFile: own.find(path => dirname(path) === folder && isNotice(path)),
      binaries: own.map(path => files.get(path)).filter(isBinary),
    };
  });
  return packages.flatMap(({ manifest, noticeFile, binaries }) => {
    const { name, version, cpu } = manifest;
    // The addon for one platform is published together with its main package, which has the license.
    const main = cpu && packages.find(each => each.manifest.optionalDependencies?.[name] === version);
    return [
      { type: 'npm', name, version, noticeFile: noticeFile ?? main?.noticeFile },
      ...partsEmbeddedIn(manifest, binaries).map(part => ({ ...part, within: `${name}@${version}` })),
    ];
  });
}

/** The packages that bundle.mjs has joined into the console's page. */
const partsOfPage = files =>
  [...String(files.get(PAGE_NOTICES)).matchAll(/(?:^|-{80}\n)(\S+) (\S+)\n/g)].map(([, name, version]) => ({
    type: 'npm',
    name,
    version,
    noticeFile: PAGE_NOTICES,
  }));

/**
 * The parts in `files`, a map from paths to contents. `within` names the npm package that a part is compiled into.
 * Throws if the notice of a part is not among the files.
 */
export function shippedParts(files) {
  const sections = [...String(files.get(NOTICES)).matchAll(/^==> (.+) <==\nLicense: (.+)$/gm)];
  const parts = [...npmPackages(files), ...partsOfPage(files), ...partsOfCodecs()].map(part => {
    const section = sections.find(([, names]) => names.split(', ').includes(part.name));
    return part.noticeFile || !section ? part : { ...part, noticeFile: NOTICES, license: section[2] };
  });
  const lacking = new Set(parts.filter(part => !files.get(part.noticeFile)?.length).map(part => part.name));
  if (lacking.size > 0)
    throw new ReleaseError(
      `the release has no notice for ${[...lacking].join(', ')}. Copy each license from its sources into ${NOTICES}.`,
    );
  return parts;
}

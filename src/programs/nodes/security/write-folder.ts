import { ToolError } from '../../../common/base/tool-error.ts';
import { parsePropertiesFile } from '../../../common/config/properties/properties-file.ts';
import { OWN_AUTHORITY } from '../../../common/security/tls/listener-tls.ts';
import { bundleText } from '../bundle/bundle.ts';
import { valuesOf } from '../bundle/named-files.ts';
import { withRevision } from '../bundle/revisions.ts';
import { INLINE_AUTHORITY_KEY, inlineCertificates } from './client-settings.ts';
import { certificatesOf, pemText } from './folder-authority.ts';
import { checkFolder } from './folder-checks.ts';
import type { FolderFiles } from './folder-files.ts';
import { withValues } from './secured-configuration.ts';
import type { SecuredDirectory } from './secured-directory.ts';
import { ADMIN_FILE, AUTHORITY_FILE, type NewFile, REVISIONS_FILE, replaceFiles } from './secured-files.ts';

/**
 * Writes the pending files of a directory, and those that are derived from it. Throws {@link ToolError}, and writes
 * nothing, if a bundle would not work. After an interruption, `cluster bundle` brings the derived files up to date.
 */
export async function writeFolder(
  secured: SecuredDirectory,
  makesBundles = secured.hasBundles,
): Promise<void> {
  const { files } = secured;
  const bundles = makesBundles ? await checkedBundles(secured) : [];
  replaceFiles(files.context, [...files.pending, ...adminFile(files), ...bundles]);
}

/** Returns the bundles with the list of their revisions, and prints the warnings. Throws {@link ToolError}. */
export async function checkedBundles(secured: SecuredDirectory): Promise<NewFile[]> {
  const { files: folder, nodes } = secured;
  const { context } = folder;
  const { problems, warnings } = await checkFolder(secured);
  if (problems.length > 0)
    throw new ToolError(
      `the cluster would not work with these files, so nothing was written:\n${problems.join('\n')}`,
    );
  for (const warning of warnings) context.complain(`Warning: ${warning}`);
  const known = readRevisions(folder);
  const createdMs = context.runtime.clock.wallMs();
  const bundles = nodes.map(node => {
    const files = node.bundledFiles();
    const revisions = withRevision(known.get(node.id) ?? [], files);
    known.set(node.id, revisions);
    const content = bundleText({ createdMs, host: node.host, revisions, files });
    return { path: node.bundlePath, content, isPrivate: true };
  });
  const lines = nodes.map(({ id }) => `${id} ${known.get(id)!.join(' ')}\n`);
  const content = `# The revisions of each node's bundle. Keep this file with the others, and do not edit it.\n${lines.join('')}`;
  // The list comes first, because the folder must know each revision that a machine can get.
  return [{ path: folder.pathOf(REVISIONS_FILE), content, isPrivate: true }, ...bundles];
}

function readRevisions(folder: FolderFiles): Map<number, readonly string[]> {
  const revisions = new Map<number, readonly string[]>();
  const text = folder.has(REVISIONS_FILE) ? folder.text(REVISIONS_FILE) : '';
  for (const line of text.split(/[\r\n]+/).map(each => each.trim())) {
    if (line === '' || line.startsWith('#')) continue;
    if (!/^\d+( [\da-f]{16})+$/.test(line)) {
      throw new ToolError(
        `${folder.pathOf(REVISIONS_FILE)} is corrupt. Take it from the copy of the folder whose bundles are ` +
          'installed. If there is none, remove it, and install the next bundles with --ignore history',
      );
    }
    const [id, ...each] = line.split(' ');
    revisions.set(Number(id), each);
  }
  return revisions;
}

/** The administrator's file, if it must change to trust what the nodes trust. Authorities that only it has stay. */
function adminFile(folder: FolderFiles): NewFile[] {
  if (!folder.has(ADMIN_FILE) || !folder.has(AUTHORITY_FILE)) return [];
  const bytes = Buffer.from(folder.text(ADMIN_FILE));
  const file = parsePropertiesFile(ADMIN_FILE, bytes);
  const before = valuesOf(file).get(INLINE_AUTHORITY_KEY);
  // The file of an earlier version names the authority by its path.
  if (before === undefined) return [];
  const trusted = certificatesOf(folder, AUTHORITY_FILE);
  const added = certificatesOf(folder, ADMIN_FILE, before).filter(
    ({ subject, raw }) => !OWN_AUTHORITY.test(subject) && !trusted.some(each => each.raw.equals(raw)),
  );
  const after = inlineCertificates(pemText([...trusted, ...added]));
  if (after === before) return [];
  const content = withValues(bytes.toString(), file, new Map([[INLINE_AUTHORITY_KEY, after]]));
  return [{ path: folder.pathOf(ADMIN_FILE), content, isPrivate: true }];
}

import { dirname } from 'node:path';
import { ToolError } from '../../../common/base/tool-error.ts';
import type { Ownership } from '../../../common/runtime/administration.ts';
import { type NodeContext, readFile } from '../node-context.ts';
import { type Bundle, bundleText } from '../bundle/bundle.ts';
import { replaceFiles } from '../security/secured-files.ts';
import type { Installation } from './installation.ts';
import {
  CONFIGURATION_PATH,
  HOST_FILE,
  INSTALLED_BUNDLE,
  installedPath,
  isWithin,
  KEY_DIRECTORY,
} from '../layout.ts';
import { relationOf } from '../bundle/revisions.ts';

/** The content of a file of this machine, if it exists. */
export function presentContent(context: NodeContext, path: string): Buffer | undefined {
  return context.runtime.disk.statSync(path) && readFile(context, path);
}

/**
 * Returns the content that each file of `bundle` is to have on this machine. A file that was changed here stays as it is,
 * as long as the bundles do not change it. Throws {@link ToolError} if both have changed it.
 */
export function mergedFiles(
  context: NodeContext,
  bundle: Bundle,
  previous: Bundle | undefined,
): Map<string, Buffer> {
  const conflicts: string[] = [];
  const merged = [...bundle.files].map(([name, bytes]): [string, Buffer] => {
    const path = installedPath(name);
    const present = presentContent(context, path);
    const installed = previous?.files.get(name);
    if (
      present === undefined ||
      previous?.left?.includes(name) ||
      present.equals(bytes) ||
      installed?.equals(present)
    )
      return [name, bytes];
    if (!installed?.equals(bytes)) conflicts.push(path);
    return [name, present];
  });
  if (conflicts.length > 0) {
    throw new ToolError(
      `${conflicts.join(', ')}: changed on this machine, and the bundle has other content, so nothing was changed. To ` +
        "keep your changes, make them in the folder of 'odradek cluster init', and run 'odradek cluster bundle'. " +
        'Then move these files away, and install the bundle',
    );
  }
  return new Map(merged);
}

/** The files of earlier bundles that are still there. The running node or a dynamic setting may need them. */
export function leftFiles({ context, bundle, previous }: Installation): string[] {
  return [...(previous?.files.keys() ?? []), ...(previous?.left ?? [])].filter(
    name =>
      name !== HOST_FILE && !bundle.files.has(name) && context.runtime.disk.statSync(installedPath(name)),
  );
}

/** Writes the files that differ, by path, removes those without a content, and remembers the bundle. */
export function placeFiles(installation: Installation, files: ReadonlyMap<string, Buffer | undefined>): void {
  const { context, account, bundle, previous } = installation;
  context.runtime.disk.makeDirectorySync(KEY_DIRECTORY);
  own(installation, KEY_DIRECTORY, { uid: 0, gid: account.gid, mode: 0o750 });
  // The node may start at any moment, so its configuration follows all that it needs.
  const paths = [...[...files.keys()].filter(path => path !== CONFIGURATION_PATH), CONFIGURATION_PATH];
  for (const path of paths) {
    const access = isWithin(path, KEY_DIRECTORY)
      ? { gid: account.gid, mode: 0o640 }
      : { gid: 0, mode: 0o644 };
    const content = files.get(path);
    if (content !== undefined) place(installation, path, content, { uid: 0, ...access });
    else {
      context.runtime.disk.removeFileSync(path);
      installation.changed(`removed ${path}`);
    }
  }
  // The bundle comes last, so that the files of an interrupted run do not count as changed on this machine.
  if (previous === undefined || relationOf(bundle, previous) !== 'same')
    place(installation, INSTALLED_BUNDLE, bundleText({ ...bundle, left: leftFiles(installation) }), {
      uid: 0,
      gid: 0,
      mode: 0o600,
    });
}

/** Gives a file its content and its owner. */
export function place(
  installation: Installation,
  path: string,
  content: string | Buffer,
  ownership: Ownership,
): void {
  const { context, admin } = installation;
  if (presentContent(context, path)?.equals(Buffer.from(content))) {
    own(installation, path, ownership);
    return;
  }
  context.runtime.disk.makeDirectorySync(dirname(path), 'public');
  // A running node reads its keys at any moment, so the file has its owner before it has its name.
  replaceFiles(context, [{ path, content, isPrivate: true }], next => admin.setOwnership(next, ownership));
  installation.changed(`wrote ${path}`);
}

function own({ admin, changed }: Installation, path: string, wanted: Ownership): void {
  const { uid, gid, mode } = admin.ownershipOf(path)!;
  if (uid === wanted.uid && gid === wanted.gid && mode === wanted.mode) return;
  admin.setOwnership(path, wanted);
  changed(`set the owner and the permissions of ${path}`);
}

import { createHash } from 'node:crypto';
import { compareText } from '../../../common/base/collections/lists.ts';
import { type Bundle, clusterIdOf } from './bundle.ts';

/*
 * A time cannot tell whether a bundle would undo another, because a stale copy of the folder makes new bundles too. So
 * each content gets a revision, which is a hash of that content and of the revision before it, as with commits.
 */

/** A machine that has missed more revisions than this needs `--ignore history`. */
const REVISIONS_MAX = 500;

function revisionOf(files: Bundle['files'], parent = ''): string {
  const hash = createHash('sha256').update(parent);
  for (const [name, bytes] of [...files].sort(([a], [b]) => compareText(a, b)))
    hash.update(`\n${name} ${bytes.length}\n`).update(bytes);
  return hash.digest('hex').slice(0, 16);
}

/** Adds a revision for `files`, unless the last one has that content. */
export function withRevision(revisions: readonly string[], files: Bundle['files']): readonly string[] {
  if (revisionOf(files, revisions.at(-2)) === revisions.at(-1)) return revisions;
  return [...revisions, revisionOf(files, revisions.at(-1))].slice(-REVISIONS_MAX);
}

/**
 * Compares a bundle with the installed one.
 * - `newer`: it was made from the installed state, or it is of another cluster. It has the same files if a change that
 *   the machine has missed was taken back.
 * - `same`: it has the same files, and no later revision.
 * - `older`: the installed bundle was made after it.
 * - `diverged`: it comes from a copy of the folder that lacks an installed change.
 */
export function relationOf(bundle: Bundle, installed: Bundle): 'same' | 'newer' | 'older' | 'diverged' {
  const [offered, present] = [bundle.revisions.at(-1), installed.revisions.at(-1)];
  const descends = present !== undefined && bundle.revisions.includes(present);
  if (revisionOf(bundle.files) === revisionOf(installed.files))
    return descends && offered !== present ? 'newer' : 'same';
  if (clusterIdOf(bundle) !== clusterIdOf(installed)) return 'newer';
  if (offered === undefined || present === undefined)
    return bundle.createdMs < installed.createdMs ? 'older' : 'newer';
  if (descends) return 'newer';
  return installed.revisions.includes(offered) ? 'older' : 'diverged';
}

import { bytesText } from '../../../common/base/text/bytes-text.ts';
import type { KeptFile } from '../../../common/client/admin/log-dirs.ts';
import type { ToldTable } from './explanation.ts';

const ROWS_MAX = 20;
const HOUR_MS = 3_600_000;

const KINDS: Readonly<Record<string, readonly [what: string, end: string]>> = {
  old: ['old log of a new copy', 'when the copy is in sync'],
  spare: ['stray replica', 'if its partition is in sync'],
  aside: ['set-aside bytes', 'after healing.keep.ms'],
  held: ['possibly the only copy', 'with its topic, or by you'],
  earlier: ['kept by an earlier release', 'by you'],
};

export type BrokerKeptFile = KeptFile & { readonly broker: number };

/** The largest of the stray replicas and set-aside files. */
export function keptTable(files: readonly BrokerKeptFile[], rowsMax = ROWS_MAX): ToldTable {
  const shown = files.toSorted((a, b) => b.bytes - a.bytes).slice(0, rowsMax);
  const cut = shown.length < files.length ? ` (the largest ${shown.length} of ${files.length})` : '';
  return {
    title: `Kept files${cut}`,
    head: ['broker', 'path', 'size', 'what', 'is deleted'],
    rows: shown.map(({ broker, path, bytes, kind, hasLastCopy, expiresInMs }) => {
      const [what, end] = KINDS[kind] ?? [kind, 'by you'];
      const when = expiresInMs === null ? end : `within ${Math.max(1, Math.ceil(expiresInMs / HOUR_MS))} h`;
      return [
        broker,
        path,
        bytesText(bytes),
        hasLastCopy ? 'the only copy of committed records' : what,
        when,
      ];
    }),
  };
}

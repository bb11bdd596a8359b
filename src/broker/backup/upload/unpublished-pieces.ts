import type { Offset } from '../../../common/base/int64.ts';
import { entryKey, type Piece } from '../format/backup-format.ts';
import { type Batches, type Match, matchPiece } from './piece-match.ts';

type Term = Parameters<typeof entryKey>[0] & { readonly leaderEpoch: number };

const termKey = (term: Term): string => `${entryKey(term)}:${term.leaderEpoch}`;

/**
 * The pieces that failed rounds have uploaded. The next round reads the log again, and saves the upload wherever it
 * reads the same bytes. So it relies on nothing that the cleaner or retention may have changed in between.
 */
export class UnpublishedPieces {
  /** For each leadership, in the order of their offsets and without overlaps. */
  private readonly byTerm = new Map<string, Piece[]>();
  /** The objects whose write the store has confirmed. */
  private stored = new Set<string>();

  /** The pieces that the store has confirmed. */
  get all(): Piece[] {
    return [...this.byTerm.values()].flat().filter(({ object }) => this.stored.has(object));
  }

  /** The names of the objects that the store has confirmed. */
  get objects(): ReadonlySet<string> {
    return this.stored;
  }

  /** Replaces the pieces that have any of its offsets. */
  add(term: Term, piece: Piece): void {
    const pieces = this.byTerm.get(termKey(term)) ?? [];
    this.byTerm.set(termKey(term), pieces);
    const from = pieces.findLastIndex(({ endOffset }) => endOffset <= piece.startOffset) + 1;
    const to = pieces.findLastIndex(({ startOffset }) => startOffset < piece.endOffset) + 1;
    pieces.splice(from, to - from, piece);
  }

  confirm(object: string): void {
    this.stored.add(object);
  }

  /** See {@link matchPiece}. */
  match(term: Term, chunk: Batches): Match {
    const { head, piece } = matchPiece(this.byTerm.get(termKey(term)) ?? [], chunk);
    return { head, piece: piece && this.stored.has(piece.object) ? piece : undefined };
  }

  /** Forgets the pieces of other leaderships, and those that retention has passed. */
  keepFor(led: readonly (Term & { readonly log: { readonly logStartOffset: Offset } })[]): void {
    const starts = new Map(led.map(each => [termKey(each), each.log.logStartOffset]));
    this.keep(({ endOffset }, term) => endOffset > (starts.get(term) ?? Infinity));
  }

  /** Forgets all other pieces, and those whose write has failed. Call it only while no write runs. */
  keep(isKept: (piece: Piece, term: string) => boolean): void {
    const { stored } = this;
    this.stored = new Set();
    for (const [term, pieces] of this.byTerm) {
      const kept = pieces.filter(piece => isKept(piece, term) && stored.has(piece.object));
      for (const { object } of kept) this.stored.add(object);
      if (kept.length > 0) this.byTerm.set(term, kept);
      else this.byTerm.delete(term);
    }
  }
}

import type { Inner } from './patch.ts';

/** A deliberate defect of production code, to learn whether the checkers would see one like it. */
export interface Mutant {
  readonly name: string;
  /** What is wrong then, in one sentence. */
  readonly description: string;
  /** The invariants that ought to show it; others may do so as well. */
  readonly caughtBy: readonly string[];
  /** Only seeds of this kind can show it. */
  readonly needs?: 'tiered' | 'backup' | 'mirror' | 'replacement';
  /** Puts the defect in, for all nodes of this process; returns how it is taken out again. */
  apply(): () => void;
}

/** As {@link patch}, for a getter. */
export function patchGetter(
  target: { readonly prototype: object; readonly name: string },
  property: string,
  make: (original: (this: Inner) => Inner) => (this: Inner) => Inner,
): () => void {
  const descriptor = Object.getOwnPropertyDescriptor(target.prototype, property);
  const original = descriptor?.get;
  if (descriptor === undefined || original === undefined)
    throw new Error(`${target.name} has no getter ${property}: the mutant has to be adapted`);
  Object.defineProperty(target.prototype, property, { ...descriptor, get: make(original) });
  return () => Object.defineProperty(target.prototype, property, descriptor);
}

/** Joins the functions that undo several patches. */
export function all(...undos: (() => void)[]): () => void {
  return () => {
    for (const undo of undos) undo();
  };
}

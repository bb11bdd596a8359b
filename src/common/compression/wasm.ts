import { requiredModule } from '../base/optional-module.ts';
import { lazy } from './codec.ts';

/*
 * The inner loops of the portable decoders are written in WebAssembly's text format, and assembled at their first use.
 * So they need neither a compiler nor a binary file. The text has three abbreviations:
 *
 *     %name              (local.get $name)
 *     #8                 (i32.const 8)
 *     (%name += VALUE)   (local.set $name (i32.add %name VALUE)), for a VALUE without parentheses; likewise -=
 */

declare const WebAssembly: {
  Module: new (bytes: Uint8Array) => object;
  Instance: new (module: object) => { readonly exports: unknown };
};

export const PAGE_BYTES = 64 * 1024;

/** The exports of an instance. */
export type Wasm<Functions> = Functions & {
  readonly memory: { readonly buffer: ArrayBuffer; grow(pages: number): void };
};

/** Returns a function that creates an instance of `functions`, with at least `memoryBytes` of its own memory. */
export function wasmModule<Functions>(memoryBytes: number, functions: string): () => Wasm<Functions> {
  const compiled = lazy(() => {
    const text = functions
      .replace(/\(%(\w+) \+= ([^()]+)\)/g, '(local.set $$$1 (i32.add %$1 $2))')
      .replace(/\(%(\w+) -= ([^()]+)\)/g, '(local.set $$$1 (i32.sub %$1 $2))')
      .replace(/%(\w+)/g, '(local.get $$$1)')
      .replace(/#(-?\d+)/g, '(i32.const $1)');
    const assemble = requiredModule<{ default(text: string): Uint8Array }>('watr/compile').default;
    const pages = Math.ceil(memoryBytes / PAGE_BYTES);
    return new WebAssembly.Module(assemble(`(module (memory (export "memory") ${pages}) ${text})`));
  });
  return () => new WebAssembly.Instance(compiled()).exports as Wasm<Functions>;
}

/** Declares parameters or locals of the type i32. `names` are separated by spaces. */
export function integers(kind: 'param' | 'local', names: string): string {
  return names.replace(/\w+/g, name => `(${kind} $${name} i32)`);
}

/** Returns -1 from the function if `condition` holds. */
export const failIf = (condition: string): string => `(if ${condition} (then (return #-1)))`;

/** {@link COPY} and {@link copyMatch} may read and write this many bytes past their end. */
export const OVERRUN_BYTES = 32;

/** Uses no vector instructions: they need SSE 4.1, which the default processor of some virtual machines lacks. */
const COPY_UNTIL_STOP = `
  (loop $words
    (i64.store %out (i64.load %from))
    (i64.store offset=8 %out (i64.load offset=8 %from))
    (%from += #16)
    (%out += #16)
    (br_if $words (i32.lt_u %out %stop)))
  (local.set $out %stop)`;

/** Copies `%length` bytes from `%from` to `%out`, and advances `%out`. Overwrites `%from` and `%stop`. */
export const COPY = `(local.set $stop (i32.add %out %length)) ${COPY_UNTIL_STOP}`;

/** Like {@link COPY}, from `%distance` bytes back. Fails if the distance is 0, or reaches before the address `start`. */
export const copyMatch = (start: number): string => `
  ${failIf(`(i32.ge_u (i32.sub %distance #1) (i32.sub %out #${start}))`)}
  (local.set $stop (i32.add %out %length))
  (local.set $from (i32.sub %out %distance))
  ;; A match that is nearer than a word is repeated until it is a word away.
  (if (i32.lt_u %distance #8) (then
    (loop $near
      (i64.store %out (i64.load %from))
      (local.set $out (i32.add %out (i32.sub %out %from)))
      (br_if $near (i32.lt_u (i32.sub %out %from) #8)))))
  ${COPY_UNTIL_STOP}`;

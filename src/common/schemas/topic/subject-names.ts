/*
 * A subject `:.dev:orders-value` is in the context `.dev`, and `:.dev:` stands for that context itself. Subjects of
 * the default context have no such start, so '' stands for that context.
 */

export const DEFAULT_CONTEXT = '.';

const QUALIFIED = /^:(\.[^:]*)(?::|$)/;

export function contextOf(subject: string): string {
  return (subject.startsWith(':') ? QUALIFIED.exec(subject)?.[1] : undefined) ?? DEFAULT_CONTEXT;
}

export function withoutContext(subject: string): string {
  return subject.replace(QUALIFIED, '');
}

/** The stored name of a subject. One that names no context is put into `context`. */
export function qualified(subject: string, context = DEFAULT_CONTEXT): string {
  const own = QUALIFIED.exec(subject)?.[1] ?? context;
  return (own === DEFAULT_CONTEXT ? '' : `:${own}:`) + withoutContext(subject);
}

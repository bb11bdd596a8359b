import htm from 'htm';
import { type ComponentChildren, h } from 'preact';

/** Anything that can be shown. A string is always shown as text. */
export type View = ComponentChildren;

/**
 * Builds elements from a template. The compiler cannot check a template, so components are placed with `h`, which
 * checks their properties, and never with a tag.
 */
export const html: (strings: TemplateStringsArray, ...values: unknown[]) => View = htm.bind(h);

/** Joins the class names that apply. */
export function classes(...names: (string | false | undefined)[]): string {
  return names.filter(Boolean).join(' ');
}

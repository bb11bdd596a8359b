/* The small pieces that views are made of. */
import { h } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { withLocalTimes } from './format.ts';
import { html, type View } from './html.ts';
import { type IconName, icon } from './icon.ts';

export type Tone = 'good' | 'warn' | 'bad' | 'info';

export function badge(text: View, tone?: Tone): View {
  return html`<span class="badge ${tone ?? ''}">${text}</span>`;
}

export function muted(text: View): View {
  return html`<span class="muted">${text}</span>`;
}

export function anchor(href: string, text: View): View {
  return html`<a href=${href}>${text}</a>`;
}

interface ButtonOptions {
  readonly icon?: IconName;
  readonly kind?: 'primary' | 'danger' | 'quiet';
  readonly disabled?: boolean;
  /** Makes the button a switch. */
  readonly pressed?: boolean;
}

export function button(label: string, onClick: () => void, options: ButtonOptions = {}): View {
  return html`<button type="button" class="button ${options.kind ?? ''}" disabled=${options.disabled}
    aria-pressed=${options.pressed} onClick=${onClick}>${options.icon && icon(options.icon)}${label}</button>`;
}

/** A button that shows only its icon. The label is its tooltip and its name for screen readers. */
export function iconButton(name: IconName, label: string, onClick: () => void): View {
  return html`<button type="button" class="button quiet" title=${label} aria-label=${label} onClick=${onClick}>
    ${icon(name)}
  </button>`;
}

export function copyButton(label: string, text: string, symbol: IconName = 'copy'): View {
  return h(CopyButton, { label, text, symbol });
}

function CopyButton({ label, text, symbol }: { label: string; text: string; symbol: IconName }): View {
  const [result, setResult] = useState<string>();
  useEffect(() => {
    const timer = setTimeout(() => setResult(undefined), 1500);
    return () => clearTimeout(timer);
  }, [result]);
  const copy = async (): Promise<void> => {
    try {
      await navigator.clipboard.writeText(text);
      setResult('Copied');
    } catch {
      setResult('The browser forbids copying');
    }
  };
  return button(result ?? label, copy, { icon: result === 'Copied' ? 'check' : symbol, kind: 'quiet' });
}

/** A shell command that can be copied. */
export function command(text: string): View {
  return html`<div class="command"><pre>${text}</pre>${copyButton('Copy', text)}</div>`;
}

export function card(title: string, body: View, tools?: View): View {
  return html`<section class="card">
    <div class="card-head row"><h2>${title}</h2><div class="row push">${tools}</div></div>
    ${body}
  </section>`;
}

export function notice(tone: Tone, body: View, action?: View): View {
  return html`<div class="notice ${tone}" role=${tone === 'bad' ? 'alert' : undefined}>
    ${icon(tone)}<div class="stack">${body}</div>${action}
  </div>`;
}

/** A message of the server. If it ends in `: odradek ...` or in another command, the command is set as code. */
export function prose(text: string): View {
  const [, words = text, code] =
    text.match(/^(.*?: )((?:odradek|kafka-[a-z-]+\.sh|sudo|systemctl|journalctl) [^\n]*)$/s) ?? [];
  return html`<p>${withLocalTimes(words)}${code && html`<code>${code}</code>`}</p>`;
}

/** The sentences that say what a list or a figure leaves out. */
export function warnings(notes: readonly string[] = []): View {
  return notes.length > 0 && notice('warn', notes.map(prose));
}

/** Names with their values, in two columns. */
export function pairs(entries: readonly (readonly [View, View])[]): View {
  return html`<dl class="pairs">${entries.map(([name, value]) => html`<dt>${name}</dt><dd>${value}</dd>`)}</dl>`;
}

/** A row of large numbers. */
export function figures(entries: readonly { label: string; value: View; note: View }[]): View {
  return html`<dl class="card figures">
    ${entries.map(
      ({ label, value, note }) =>
        html`<div><dt>${label}</dt><dd class="value">${value}</dd><dd class="note">${note}</dd></div>`,
    )}
  </dl>`;
}

/** A text with a small bar for a share between 0 and 1. The bar only repeats the text. */
export function meter(text: View, share: number, tone?: Tone | 'violet'): View {
  return html`<span class="meter">${text}<progress class=${tone} value=${share || 0} aria-hidden="true" /></span>`;
}

/** Shows the first items, and folds the others away. `list` draws each of the two parts. */
export function firstFew(items: View[], list: (items: View[]) => View): View {
  const few = 4;
  if (items.length <= few + 1) return list(items);
  return [list(items.slice(0, few)), folded(`${items.length - few} more`, list(items.slice(few)))];
}

/** Shows `body` after a click on `label`. */
export function folded(label: string, body: View): View {
  return html`<details><summary>${label}</summary>${body}</details>`;
}

/** Puts commas between the items. */
export function listed(items: readonly View[]): View {
  return items.map((item, index) => [index > 0 && ', ', item]);
}

import { h } from 'preact';
import { useEffect } from 'preact/hooks';
import { link, navigate } from '../state/place.ts';
import { dialog } from '../ui/dialog.ts';
import { html, type View } from '../ui/html.ts';
import { pairs } from '../ui/parts.ts';
import { JumpDialog } from './jump-dialog.ts';
import { SECTIONS } from './sections.ts';

/** Acts on the keys that {@link shortcutsDialog} lists. Letters are no shortcuts in a field or a dialog. */
export function useShortcuts(open: (dialog: View) => void): void {
  useEffect(() => {
    let isAfterG = false;
    const onKey = (event: KeyboardEvent): void => {
      const { key, ctrlKey, metaKey, altKey } = event;
      if (document.querySelector('dialog') !== null) return;
      const isTyping = (event.target as Element).matches('input:not([type=checkbox]), textarea, select');
      const section = isAfterG ? SECTIONS.find(each => each.key === key) : undefined;
      isAfterG = false;
      if ((ctrlKey || metaKey) && key === 'k') open(h(JumpDialog, {}));
      else if (isTyping && key === 'ArrowDown' && (event.target as Element).matches('[data-find]'))
        stepRow(1);
      else if (isTyping || ctrlKey || metaKey || altKey) return;
      else if (section !== undefined) navigate(link(section.paths[0]));
      else if (key === 'g') isAfterG = true;
      else if (key === '/') document.querySelector<HTMLElement>('[data-find]')?.focus();
      else if (key === 'j' || key === 'k') stepRow(key === 'j' ? 1 : -1);
      else if (key === '?') open(shortcutsDialog());
      else return;
      event.preventDefault();
    };
    addEventListener('keydown', onKey);
    return () => removeEventListener('keydown', onKey);
  }, []);
}

function stepRow(step: 1 | -1): void {
  const rows = [...document.querySelectorAll<HTMLElement>('[data-row]')];
  rows[rows.indexOf(document.activeElement as HTMLElement) + step]?.focus();
}

export function shortcutsDialog(): View {
  const keys = (...names: string[]): View => names.map(name => html`<kbd>${name}</kbd>${' '}`);
  const body = pairs([
    [keys('Ctrl K'), 'Go to a topic, a group or a page'],
    [keys('/'), 'Filter the list, or search the topic'],
    [keys('j', 'k'), 'Next row, previous row'],
    [keys('Enter'), 'Open the row'],
    ...SECTIONS.map(({ key, label }) => [keys('g', key), label] as const),
    [keys('Esc'), 'Close a dialog'],
    [keys('?'), 'Show this list'],
  ]);
  return dialog({ title: 'Keyboard shortcuts', body });
}

import { useState } from 'preact/hooks';
import { useFrame } from '../state/frame.ts';
import { groupLink, link, navigate, topicLink } from '../state/place.ts';
import { useAnswer } from '../state/use-answer.ts';
import { dialog } from '../ui/dialog.ts';
import { html, type View } from '../ui/html.ts';
import { type IconName, icon } from '../ui/icon.ts';
import { SECTIONS } from './sections.ts';

interface Target {
  readonly label: string;
  readonly kind: string;
  readonly icon: IconName;
  readonly href: string;
}

/** Finds a topic, a group or a page by a part of its name. */
export function JumpDialog(): View {
  const { close } = useFrame();
  const [filter, setFilter] = useState('');
  const [chosen, setChosen] = useState(0);
  const request = filter === '' ? undefined : { filter, limit: 6 };
  const topics = useAnswer('GET /api/topics', request).data?.rows ?? [];
  const groups = useAnswer('GET /api/groups', request).data?.rows ?? [];
  // The rows may still be those of an earlier filter.
  const targets = [
    ...SECTIONS.map(
      ({ label, icon, paths }): Target => ({ label, kind: 'Page', icon, href: link(paths[0]) }),
    ),
    ...topics.map(
      ({ name }): Target => ({ label: name, kind: 'Topic', icon: 'topic', href: topicLink(name) }),
    ),
    ...groups.map(({ id }): Target => ({ label: id, kind: 'Group', icon: 'group', href: groupLink(id) })),
  ].filter(({ label }) => label.toLowerCase().includes(filter.toLowerCase()));
  const at = Math.min(chosen, targets.length - 1);

  const go = (target: Target | undefined): void => {
    if (target === undefined) return;
    close();
    navigate(target.href);
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    if (event.key === 'Enter') go(targets[at]);
    else if (event.key === 'ArrowDown') setChosen(at + 1);
    else if (event.key === 'ArrowUp') setChosen(Math.max(0, at - 1));
    else return;
    event.preventDefault();
  };
  const onInput = (event: Event): void => {
    setFilter((event.target as HTMLInputElement).value);
    setChosen(0);
  };
  const options = targets.map(
    (target, index) =>
      html`<li id="target-${index}" role="option" aria-selected=${index === at} onClick=${() => go(target)}
        onPointerMove=${() => setChosen(index)}>
        ${icon(target.icon, 'muted')}${target.label}<span class="muted push">${target.kind}</span>
      </li>`,
  );
  const body = html`<input role="combobox" aria-label="Name" aria-expanded=${at >= 0} aria-controls="targets"
      aria-activedescendant=${at >= 0 ? `target-${at}` : undefined} placeholder="A topic, a group or a page"
      autocomplete="off" onInput=${onInput} onKeyDown=${onKeyDown} />
    <ul id="targets" class="choices" role="listbox" aria-label="Matches" hidden=${at < 0}>${options}</ul>
    ${at < 0 && html`<p class="muted">No name contains this text.</p>`}`;
  return dialog({ title: 'Go to', body });
}

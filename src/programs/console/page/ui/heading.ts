import { h } from 'preact';
import { useEffect } from 'preact/hooks';
import { currentPath, link, parameter, type Query } from '../state/place.ts';
import { html, type View } from './html.ts';
import { icon } from './icon.ts';

interface HeadingProps {
  /** Also becomes the title of the browser's tab. */
  readonly title: string;
  readonly parent?: readonly [label: string, href: string];
  /** Short facts below the title. Those that are `false` or `undefined` are left out. */
  readonly facts?: readonly View[] | undefined;
  readonly actions?: View;
}

export function heading(props: HeadingProps): View {
  return h(Heading, props);
}

function Heading({ title, parent, facts, actions }: HeadingProps): View {
  useEffect(() => {
    document.title = `${title} · Odradek`;
  }, [title]);
  return html`<div class="heading">
    <div class="title">
      ${parent && html`<a class="crumb" href=${parent[1]}>${icon('left')}${parent[0]}</a>`}
      <h1>${title}</h1>
      ${facts && html`<div class="facts">${facts.map(fact => fact && html`<span>${fact}</span>`)}</div>`}
    </div>
    <div class="row">${actions}</div>
  </div>`;
}

/** A fact for a heading: `Partitions 12`. */
export function fact(name: string, value: View): View {
  return html`${name} <b>${value}</b>`;
}

export interface Tab {
  /** The value of the parameter `tab`. */
  readonly id: string;
  readonly label: string;
  readonly view: () => View;
}

/** Links to the tabs, and the view of the tab that the URL names. The links keep only the parameters in `subject`. */
export function tabs(subject: Query, all: readonly Tab[]): View {
  const chosen = all.find(tab => tab.id === parameter('tab')) ?? all[0]!;
  const links = all.map(
    tab => html`<a href=${link(currentPath(), { ...subject, tab: tab !== all[0] && tab.id })}
      aria-current=${tab === chosen ? 'page' : undefined}>${tab.label}</a>`,
  );
  return html`<nav class="tabs" aria-label="Sections">${links}</nav>
    <div class="stack" key=${chosen.id}>${chosen.view()}</div>`;
}

/* The answers of `odradek why`. */
import { h } from 'preact';
import type { Explanation, Question } from '../../api.ts';
import { useFrame } from '../state/frame.ts';
import { type Answer, useAnswer } from '../state/use-answer.ts';
import { meaning } from './config-table.ts';
import { dialog } from './dialog.ts';
import { meaningOf, withLocalTimes, zonedSecond } from './format.ts';
import { html, type View } from './html.ts';
import { button, card, firstFew, iconButton, notice, prose } from './parts.ts';
import { loaded } from './states.ts';
import { type Column, table } from './table.ts';

/** The time between two questions of a card. A question costs the cluster more than a list does. */
const ASK_MS = 15_000;

function wording(asked: Question): string {
  switch (asked.question) {
    case 'lag':
      return 'Why is the group behind?';
    case 'group':
      return 'What has happened to the group?';
    case 'topic':
      return `What has happened to ${asked.topic}?`;
    case 'isr':
      return `Why are replicas of ${asked.topic}${asked.partition === undefined ? '' : `-${asked.partition}`} out of sync?`;
    case 'lso':
      return `What holds back readers of ${asked.topic}-${asked.partition}?`;
    case 'config':
      return `Why does ${asked.key} have this value?`;
    case 'disk':
      return 'Why is the disk not getting emptier?';
    case 'tier':
      return 'How is the remote tier doing?';
    case 'healing':
      return asked.topic === undefined ? 'What is the cluster healing?' : `How was ${asked.topic} healed?`;
    case 'throttled':
      return 'Who is throttled, and why?';
  }
}

/** A button that shows the answer in a dialog. Without a label it is an icon. */
export function whyButton(question: Question, label?: string, kind?: 'quiet'): View {
  return h(WhyButton, { question, label, kind });
}

function WhyButton(props: {
  question: Question;
  label: string | undefined;
  kind: 'quiet' | undefined;
}): View {
  const { question, label, kind } = props;
  const { open } = useFrame();
  const show = (): void => open(h(WhyDialog, { question }));
  if (label === undefined) return iconButton('why', wording(question), show);
  return button(label, show, { icon: 'why', ...(kind && { kind }) });
}

function WhyDialog({ question }: { question: Question }): View {
  const body = loaded(useAnswer('GET /api/why', question), explanation => explained(explanation, true));
  return dialog({ title: wording(question), body });
}

/** Asks at once, and shows the answer in the page. */
export function WhyCard({ question }: { question: Question }): View {
  return whyCard(question, useWhy(question));
}

/** Asks at once, and again from time to time. */
export function useWhy(question: Question): Answer<Explanation> {
  return useAnswer('GET /api/why', question, ASK_MS);
}

export function whyCard(question: Question, answer: Answer<Explanation>): View {
  const show = (explanation: Explanation): View =>
    html`<div class="card-body stack">${explained(explanation, false)}</div>`;
  return card(wording(question), loaded(answer, show));
}

function detailText([name, value]: [string, string]): string {
  const words = meaningOf(name, value);
  return `${name}: ${withLocalTimes(value)}${words === undefined ? '' : ` (${words})`}`;
}

function explained(
  { answers, advice, tables = [], causes, notes }: Explanation,
  isJournalOpen: boolean,
): View {
  const entries = causes.toReversed().map(({ time, broker, subject, message, details }) => {
    const facts = [`node ${broker}`, subject, ...details.map(detailText)];
    const line = [zonedSecond(time), ...facts].join(' · ');
    return html`<li><p>${withLocalTimes(message)}</p><small class="muted">${line}</small></li>`;
  });
  const figures = tables.map(({ title, head, rows }) => {
    const columns = head.map(
      (name, at): Column<(string | number)[]> => ({
        title: name,
        ...(name === 'topic' && { kind: 'text' }),
        wide: at > 3 || name === 'directory' || name.includes('.'),
        cell: row => [withLocalTimes(`${row[at]}`), meaning(name, `${row[at]}`)],
      }),
    );
    return html`<div class="why-table"><h3>${title}</h3>${table(title, columns, rows)}</div>`;
  });
  const journal = html`<details open=${isJournalOpen}>
    <summary>The brokers' journals, newest first</summary><ul class="journal stack">${entries}</ul>
  </details>`;
  return html`${firstFew(answers.map(prose), some => html`<div class="stack tight">${some}</div>`)}
    ${advice.length > 0 && notice('info', advice.map(prose))}
    ${figures}
    ${causes.length > 0 && journal}
    ${notes.length > 0 && html`<div class="muted">${notes.map(prose)}</div>`}`;
}

/* The answers of `odradek why`. */
import { h } from 'preact';
import type { Explanation, Question } from '../../api.ts';
import { useFrame } from '../state/frame.ts';
import { useAnswer } from '../state/use-answer.ts';
import { dialog } from './dialog.ts';
import { localTime } from './format.ts';
import { html, type View } from './html.ts';
import { button, card, iconButton, notice, pairs, prose } from './parts.ts';
import { loaded } from './states.ts';

/** There may be one answer for each partition: all but the first are folded away. */
const FIRST_ANSWERS = 4;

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
    case 'tier':
      return 'How is the remote tier doing?';
    case 'throttled':
      return 'Who is throttled, and why?';
  }
}

/** A button that shows the answer in a dialog. Without a label it is an icon. */
export function whyButton(question: Question, label?: string): View {
  return h(WhyButton, { question, label });
}

function WhyButton({ question, label }: { question: Question; label: string | undefined }): View {
  const { open } = useFrame();
  const show = (): void => open(h(WhyDialog, { question }));
  return label === undefined
    ? iconButton('why', wording(question), show)
    : button(label, show, { icon: 'why' });
}

function WhyDialog({ question }: { question: Question }): View {
  return dialog({ title: wording(question), body: loaded(useAnswer('GET /api/why', question), explained) });
}

/** Asks at once, and shows the answer in the page. */
export function WhyCard({ question }: { question: Question }): View {
  const answer = useAnswer('GET /api/why', question);
  return card(
    wording(question),
    loaded(answer, explanation => html`<div class="card-body stack">${explained(explanation)}</div>`),
    button('Ask again', answer.reload, { icon: 'again', kind: 'quiet' }),
  );
}

function explained({ answers, advice, causes, notes }: Explanation): View {
  const journal = causes.toReversed().map(({ time, broker, subject, message, details }) => {
    const facts = [`broker ${broker}`, subject, ...details.map(([name, value]) => `${name}: ${value}`)];
    const entry = html`<p>${message}</p><small class="muted">${facts.join(' · ')}</small>`;
    return [localTime(time).slice(0, 19), entry] as const;
  });
  const [first, rest] = [answers.slice(0, FIRST_ANSWERS), answers.slice(FIRST_ANSWERS)];
  return html`<div class="stack tight">
      ${first.map(prose)}
      ${rest.length > 0 && html`<details><summary>${rest.length} more</summary><div class="stack tight">${rest.map(prose)}</div></details>`}
    </div>
    ${advice.length > 0 && notice('info', advice.map(prose))}
    ${causes.length > 0 && html`<details><summary>The brokers' journals (${causes.length})</summary>${pairs(journal)}</details>`}
    ${notes.length > 0 && html`<div class="muted">${notes.map(prose)}</div>`}`;
}

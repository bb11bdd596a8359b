import { h } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { Change, Done, Preview, Problem } from '../../api.ts';
import { useFrame } from '../state/frame.ts';
import { link, navigate } from '../state/place.ts';
import { ask, badInput, problemOf } from '../state/requests.ts';
import { dialog, type Submit } from '../ui/dialog.ts';
import { field, type Values } from '../ui/fields.ts';
import { count, UNKNOWN } from '../ui/format.ts';
import { html, type View } from '../ui/html.ts';
import { button, command, muted, notice, prose } from '../ui/parts.ts';
import { failure, loading } from '../ui/states.ts';
import { type Column, table } from '../ui/table.ts';

interface ChangeDialogProps {
  readonly title: string;
  /** The label of the button that applies the change. */
  readonly verb: string;
  /** The fields that describe the change. Without them, the dialog begins with the preview. */
  readonly form?: View;
  readonly change: (values: Values) => Change;
  /** The user must type this name before the change is applied. */
  readonly confirmation?: string;
  /** The page to go to after the change, if it removes the present one. */
  readonly next?: string;
  /** The dialog that shows the result of the change. */
  readonly result?: (done: Done) => View;
}

/** A change of the cluster in two steps: the server's preview with the equal command, and then the change itself. */
export function changeDialog(props: ChangeDialogProps): View {
  return h(ChangeDialog, props);
}

function ChangeDialog({ title, verb, form, change, confirmation, next, result }: ChangeDialogProps): View {
  const { done, open } = useFrame();
  const [preview, setPreview] = useState<Preview>();
  const [problem, setProblem] = useState<Problem>();
  const steps = useRef<HTMLElement>(null);
  const look = async (values: Values): Promise<void> =>
    setPreview(await ask('POST /api/preview', change(values)));
  const lookAtOnce = (): void => {
    setProblem(undefined);
    look({}).catch(error => setProblem(problemOf(error)));
  };

  useLayoutEffect(() => {
    if (form === undefined) lookAtOnce();
  }, []);
  // The focus leaves the main button, so that a second Enter cannot apply a change that nobody has read.
  useLayoutEffect(() => {
    const step = steps.current!.querySelector<HTMLElement>(':scope > :not([hidden])');
    (step?.querySelector<HTMLElement>('input, select') ?? step)?.focus();
  }, [preview]);

  const apply = async (shown: Preview, values: Values): Promise<void> => {
    if (confirmation !== undefined && values.confirmation !== confirmation) {
      throw badInput(`Nothing was changed. Type ${confirmation} to confirm.`);
    }
    const applied = await ask('POST /api/apply', { preview: shown.preview }).catch(async error => {
      // A preview works once, so the next attempt needs a new one.
      await look(values).catch(() => setPreview(shown));
      throw error;
    });
    if (next !== undefined) navigate(link(next), 'replace');
    done(applied.message);
    if (result !== undefined) open(result(applied));
  };
  let submit: Submit | undefined = form === undefined ? undefined : { label: 'Preview', run: look };
  if (preview !== undefined) {
    const danger = form === undefined || preview.warnings.length > 0;
    submit = { label: verb, danger, run: values => apply(preview, values) };
  }
  const body = html`<div ref=${steps}>
    ${form && html`<div class="stack" hidden=${preview !== undefined}>${form}</div>`}
    ${preview && html`<div class="stack" tabindex="-1">${previewed(preview, confirmation)}</div>`}
    ${!form && !preview && (problem ? failure(problem, lookAtOnce) : loading())}
  </div>`;
  return dialog({
    title,
    body,
    submit,
    buttons: form && preview && button('Back', () => setPreview(undefined)),
  });
}

const COLUMNS: readonly Column<Preview['changes'][number]>[] = [
  { title: 'What', kind: 'text', cell: ({ subject }) => subject },
  { title: 'Now', kind: 'text', cell: ({ from }) => from ?? UNKNOWN },
  {
    title: 'Afterwards',
    kind: 'text',
    cell: ({ to }) => (to === null ? muted('Removed') : html`<b>${to}</b>`),
  },
];

function equalCommands(lines: string): View {
  return lines.includes('\n')
    ? html`<details><summary>The commands that do the same</summary>${command(lines)}</details>`
    : html`<div class="stack tight">${muted('This command does the same:')}${command(lines)}</div>`;
}

function previewed(preview: Preview, confirmation: string | undefined): View {
  const { summary, warnings, changes, changeCount } = preview;
  return html`${prose(summary)}
    ${warnings.length > 0 && notice('warn', warnings.map(prose))}
    ${changes.length > 0 && html`<div class="card changes" tabindex="0">${table('Changes', COLUMNS, changes)}</div>`}
    ${changeCount > changes.length && muted(`And ${count(changeCount - changes.length)} more.`)}
    ${preview.command !== '' && equalCommands(preview.command)}
    ${confirmation !== undefined && field({ name: 'confirmation', label: `Type ${confirmation} to confirm` })}`;
}

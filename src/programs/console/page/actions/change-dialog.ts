import { h } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { Change, Done, Preview, Problem } from '../../api.ts';
import { useFrame } from '../state/frame.ts';
import { link } from '../state/place.ts';
import { ask, askForChange, badInput, problemOf } from '../state/requests.ts';
import { dialog, type Submit, useOwnDialog } from '../ui/dialog.ts';
import { field, type Values } from '../ui/fields.ts';
import { html, type View } from '../ui/html.ts';
import { button } from '../ui/parts.ts';
import { failure, loading } from '../ui/states.ts';
import { previewView } from './preview-view.ts';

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
  const { enqueue } = useFrame();
  const { finish } = useOwnDialog();
  const [preview, setPreview] = useState<Preview>();
  const [problem, setProblem] = useState<Problem>();
  const [hasFailed, setFailed] = useState(false);
  const steps = useRef<HTMLElement>(null);
  const look = async (values: Values): Promise<void> =>
    setPreview(await ask('POST /api/preview', change(values)));
  const lookAtOnce = (): void => {
    setProblem(undefined);
    look({}).catch(error => setProblem(problemOf(error)));
  };
  // Only the user replaces a preview. A new one can be another change, such as a second step forward.
  const startAnew = (): void => {
    setPreview(undefined);
    setFailed(false);
    if (form === undefined) lookAtOnce();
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
    const applied = await askForChange('POST /api/apply', { preview: shown.preview }).catch(error => {
      setFailed(!problemOf(error).unsettled);
      throw error;
    });
    finish(applied.message, next && link(next), 'replace');
    if (result !== undefined) enqueue(result(applied));
  };
  let submit: Submit | undefined = form === undefined ? undefined : { label: 'Preview', run: look };
  if (preview !== undefined) {
    const danger = form === undefined || preview.warnings.length > 0;
    submit = { label: verb, danger, run: values => apply(preview, values) };
  }
  const confirmationField =
    confirmation !== undefined && field({ name: 'confirmation', label: `Type ${confirmation} to confirm` });
  const body = html`<div ref=${steps}>
    ${form && html`<div class="stack" hidden=${preview !== undefined}>${form}</div>`}
    ${preview && html`<div class="stack" tabindex="-1">${[previewView(preview), confirmationField]}</div>`}
    ${!form && !preview && (problem ? failure(problem, lookAtOnce) : loading())}
  </div>`;
  return dialog({
    title,
    body,
    submit,
    step: preview,
    buttons: preview && (form ? button('Back', startAnew) : hasFailed && button('New preview', startAnew)),
  });
}

import { ask, askForChange, badInput, problemOf, type RequestOf, type ResponseOf } from './requests.ts';

type ChangeRoute = 'POST /api/create-topic' | 'POST /api/produce' | 'POST /api/resend';

/** Sends the changes of one dialog. A change whose outcome is unknown keeps its id, so sending it again is safe. */
export class ChangeSender {
  private unsettled: { readonly text: string; readonly changeId: string } | undefined;
  /** The edited request of which the user knows that it is a change of its own. */
  private warnedOf: string | undefined;

  get isUnsettled(): boolean {
    return this.unsettled !== undefined;
  }

  async send<Route extends ChangeRoute>(route: Route, request: RequestOf<Route>): Promise<ResponseOf<Route>> {
    const text = route + JSON.stringify(request);
    const isRepeat = this.unsettled?.text === text;
    if (this.unsettled !== undefined && !isRepeat && this.warnedOf !== text) {
      this.warnedOf = text;
      throw badInput(
        'Nothing was sent now. The earlier attempt may have taken effect, and you have edited the form since. ' +
          'Undo the edit to finish that attempt, or press the button again to make a second change.',
      );
    }
    const { changeId } = isRepeat ? this.unsettled! : await ask('POST /api/change-id', {});
    this.unsettled = undefined;
    try {
      return await askForChange(route, { ...request, changeId });
    } catch (error) {
      const { unsettled, code, kafkaError } = problemOf(error);
      // A proxy or a limit may turn a repeat away, which says nothing about the first attempt.
      const isTurnedAway =
        isRepeat && kafkaError === null && ['too-many', 'unreachable', 'refused'].includes(code);
      if (unsettled || isTurnedAway) this.unsettled = { text, changeId };
      throw error;
    }
  }
}

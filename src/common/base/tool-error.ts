/** A failure that the user can correct. Commands show only its message, without a stack trace. */
export class ToolError extends Error {
  constructor(message: string) {
    super(message);
    this.name = 'ToolError';
  }
}

/**
 * A private key in a call's options that marks the write as a *step*: the outbox must not coalesce
 * it with the unsent writes before it (`store/sync/outbox/recovery.md`, "Steps"). Say that a model
 * allows "draft" to "submitted" and "submitted" to "approved". The server would refuse both changes
 * as one write. The app's model decides what is a step when it checks the write. The symbol is
 * global, because a bundle may have several copies of this file.
 */
export const writeStep: unique symbol = Symbol.for('dynamesh.step')

/**
 * Returns true if the options mark a step. Under that key, they have an object in which the
 * validator stores its answer.
 */
export function isStep(options: unknown): true | undefined {
  return (options as { [writeStep]?: { isStep?: true } } | undefined)?.[writeStep]?.isStep
}

/** Lets a binding hold up `peer.stop()`, for writes that it has reported as done too early. */

/** Returns `undefined` if there is nothing to wait for. The promise never rejects. */
export type BeforeStop = (options: {
  readonly timeoutMs: number
  readonly logger: { warn(message: string, details: Readonly<Record<string, unknown>>): void }
}) => Promise<void> | undefined

/** By peer. */
export const beforeStop: WeakMap<object, BeforeStop> = new WeakMap()

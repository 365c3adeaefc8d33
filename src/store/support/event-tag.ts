/**
 * A private key in a write's options, which asks for a *change event* of that write
 * (`store/sync/outbox/change-events.ts`). Its value is the *tag*, a text that comes back with the
 * event. The symbol is global, because a bundle may have several copies of this file.
 */
export const eventTag: unique symbol = Symbol.for('dynamesh.event-tag')

export function eventTagOf(options: unknown): string | undefined {
  return (options as { [eventTag]?: string } | undefined)?.[eventTag]
}

/** What a tag says of a write. The store only carries it. */
export interface WriteCause {
  /** When the app made the call. */
  readonly at: number
  /** The write brings an entry back from the bin. */
  readonly isRestore?: true
  /** The write is one half of a move, and this is the place of the other half. */
  readonly from?: EntryPlace
  readonly to?: EntryPlace
  /** An owner has accepted the write of a removed person. */
  readonly isAccepted?: true
}

export interface EntryPlace {
  readonly list: string
  readonly id: string
}

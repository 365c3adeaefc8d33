/**
 * The private option that lists the relays which an app has dropped, and whose mailboxes the peer
 * still reads (`store/mailbox/member/dropped-mailbox.ts`). Only `openGroups` sets it. Its key is a
 * symbol, so that no link can name such a relay.
 */
export const droppedRelays: unique symbol = Symbol.for('dynamesh.dropped-relays')

export interface DroppedRelaysOptions {
  readonly [droppedRelays]?: readonly string[]
}

/**
 * The writes that take a right away, or lead to free space. A full server still stores them
 * (`store/engine/disk/reserve-use.ts`), and knows them by their keys.
 */
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { partsOf } from '../../dynamo/core/ring/two-part-key.ts'
import { partsOfSender } from './action-keys.ts'
import { textOf } from '../../store/support/text.ts'

/** In the id of a note or of an action, it marks a removal. Ids have only hex digits there. */
export const removalMark = '-de1e7e'

/** Ends each value that is written to remove an account or a login. No JSON of a user has it. */
export const accountRemovalMark = '\n\t\r \n\t\r '
/** Begins the id of the note that is a sign-up's first write, so a full server refuses it there. */
export const signUpMark = 'sign-up/'

/** True for an action that changes a team, and adds no member, invitation or name to it. */
export function isRemoval(name: string, input: unknown): boolean {
  const { type = '' } = Object(input) as { readonly type?: string }
  return name === '@teams' && ['remove', 'set-role', 'withdraw', 'delete'].includes(type)
}

/**
 * True for an inbox whose actions are all removals, and none of its own user. Her unsent edits need
 * the rights that she gives up.
 */
export function removesOnlyOthers(inbox: Uint8Array, value: Uint8Array | undefined): boolean {
  const sender = partsOfSender(toMapKey(partsOf(inbox)?.[1] ?? inbox))
  try {
    const actions = JSON.parse((value && textOf(value)) ?? '') as readonly {
      readonly id?: string
      readonly input?: { readonly user?: string }
    }[]
    return actions.every(
      ({ id, input }) =>
        id === undefined || (id.includes(removalMark) && input?.user !== sender?.user)
    )
  } catch {
    // A changed page has written something else.
    return false
  }
}

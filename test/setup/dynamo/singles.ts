/** Lets a check that follows single writes see each write of a page. */
import type { Message } from '../../../src/dynamo/protocol/wire/messages.ts'
import { answersIn, copiesIn, putsIn } from '../../../src/dynamo/protocol/wire/pages.ts'

/**
 * One message for each write of a page, and any other message as it is. The ids get fractions, by
 * which a put and its result still match.
 */
export function singlesOf(message: Message): readonly Message[] {
  const idAt = (id: number, index: number): number => (id % 2 ** 40) + index / 128
  switch (message.type) {
    case 'forward-put':
      return putsIn(message).map((put, at) => ({ ...put, id: idAt(message.id, at), more: [] }))
    case 'put-result':
      return answersIn(message).map((answer, at) => ({
        ...message,
        ...answer,
        id: idAt(message.id, at),
        more: []
      }))
    case 'replicate':
      return copiesIn(message).map(copy => ({ ...message, ...copy, more: [] }))
    default:
      return [message]
  }
}

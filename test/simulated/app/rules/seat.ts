/** One seat that the devices of a random run book and cancel, by the rule of the actions guide. */
import { z } from 'zod'
import {
  defineAction,
  refuse,
  type ActionDefinitions
} from '../../../../src/app/actions/definition.ts'
import { text, type Peer } from '../../../../src/entry/public.ts'

const bookingsOf = (peer: Peer) => peer.collection('bookings', { of: text() })

export class Seat {
  /** The ids of the accepted bookings. */
  readonly #bookings = new Set<string>()
  /** For each accepted cancellation, the booking that it has read. */
  readonly #cancellations = new Map<string, string>()
  readonly #problems: Set<string>

  constructor(problems: Set<string>) {
    this.#problems = problems
  }

  get cancellations(): number {
    return this.#cancellations.size
  }

  /** `dawdle` lets other actions overtake this one. */
  definitions(peer: Peer, dawdle: () => Promise<void>): ActionDefinitions {
    const book = defineAction({
      input: z.unknown(),
      decide: async (_input, { claim }) => ((await claim('seat')) ? null : refuse('booked')),
      apply: (_plan, { id, update }) => {
        this.#bookings.add(id)
        this.#check()
        return update(bookingsOf(peer), 'seat', () => id)
      }
    })
    const cancel = defineAction({
      input: z.unknown(),
      async decide(_input, { strict, release }) {
        const { value: booking = '' } = await bookingsOf(peer).get('seat', strict)
        await dawdle()
        return (await release('seat', booking)) ? booking : refuse('free')
      },
      apply: async (booking, { id, update }) => {
        this.#cancellations.set(id, booking)
        this.#check()
        await dawdle()
        await update(bookingsOf(peer), 'seat', () => '')
      }
    })
    return { book, cancel }
  }

  #check(): void {
    const cancelled = new Set(this.#cancellations.values())
    if (cancelled.size < this.#cancellations.size) this.#problems.add('CANCELLED TWICE: the seat')
    const standing = [...this.#bookings].filter(id => !cancelled.has(id))
    if (standing.length > 1) this.#problems.add('TWO WINNERS: the seat')
    if ([...cancelled].some(id => !this.#bookings.has(id)))
      this.#problems.add('CANCELLED NOTHING: the seat')
  }
}

/** Visitors of a room in a simulated cluster, with all that each has seen. */
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import type { Presence, Visitors } from '../../../../src/store/api/presence.ts'

export interface Guest {
  readonly name: string
  readonly at: PeerId
  readonly room: Presence<unknown>
  readonly seen: Visitors<unknown>[]
  readonly leave: () => void
}

export async function enter(
  cluster: Cluster,
  at: PeerId,
  name: string,
  roomName = 'hall'
): Promise<Guest> {
  const room = await cluster.ask(at, async peer => peer.presence<unknown>(roomName))
  const seen: Visitors<unknown>[] = []
  room.set({ name })
  return { name, at, room, seen, leave: room.subscribe(visitors => void seen.push(visitors)) }
}

/** The names that a guest sees now, joined. */
export function names({ room }: Pick<Guest, 'room'>): string {
  return room
    .snapshot()
    .map(({ name }) => name)
    .join()
}

/** The peers in the order in which they would host the room, if all are durable. */
export function hostsOf(
  cluster: Cluster,
  roomName = 'hall'
): readonly [PeerId, PeerId, ...PeerId[]] {
  return cluster.preferenceList(`:presence:${roomName}`) as [PeerId, PeerId, ...PeerId[]]
}

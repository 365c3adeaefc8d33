/** A reader of a list's feed for scenarios, and writes to that list. */
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { itemKey } from '../../../../src/dynamo/core/ring/two-part-key.ts'
import { encodeUtf8 } from '../../../../src/dynamo/core/bytes/codec.ts'
import { partitionOfKey } from '../../../../src/dynamo/protocol/partition/routing.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import type { ListChanges } from '../../../../src/store/api/changes.ts'

export const list = 'todos'

/** Keeps a copy of the list, as a back end does. */
export class FeedReader {
  readonly copy: Record<string, string> = {}
  pages: ListChanges[] = []
  cursor: string | undefined
  error: unknown
  /**
   * The reader dies after it has applied a page for which this is true, and before it has saved
   * that page's cursor.
   */
  crashesAt: (page: ListChanges) => boolean = () => false
  /** The reader takes no further page until this resolves. */
  busy: Promise<void> | undefined
  readonly #cluster: Cluster
  #reading = new AbortController()

  constructor(cluster: Cluster, cursor?: string) {
    this.#cluster = cluster
    this.cursor = cursor
  }

  get isCurrent(): boolean {
    return this.pages.at(-1)?.isCurrent === true
  }

  get resets(): number {
    return this.pages.filter(({ reset }) => reset).length
  }

  /** The items that the pages have named since the reader was last started. */
  get named(): readonly (string | undefined)[] {
    return this.pages.flatMap(({ changes }) => changes.map(({ itemText }) => itemText))
  }

  /** Reads at a peer from the saved cursor on, and lets some time pass. */
  async start(peer: PeerId, ms = 3000): Promise<this> {
    this.stop()
    this.pages = []
    const { signal } = (this.#reading = new AbortController())
    this.#cluster
      .peer(peer)
      .call(async asked => {
        for await (const page of asked.changes(list, { cursor: this.cursor, signal })) {
          this.#apply(page)
          if (this.crashesAt(page)) return
          this.cursor = page.cursor
          await this.busy
        }
      })
      .catch((error: unknown) => (this.error = error))
    await this.#cluster.run(ms)
    return this
  }

  stop(): void {
    this.#reading.abort()
  }

  #apply(page: ListChanges): void {
    this.pages.push(page)
    if (page.reset)
      for (const item of Object.keys(this.copy)) Reflect.deleteProperty(this.copy, item)
    for (const { itemText = '', texts } of page.changes) {
      if (texts.length === 0) Reflect.deleteProperty(this.copy, itemText)
      else this.copy[itemText] = texts.toSorted().join()
    }
  }
}

/** Writes items of the list through a peer, over whatever they hold; `undefined` deletes. */
export async function write(
  cluster: Cluster,
  peer: PeerId,
  items: Record<string, string | undefined>,
  ms = 1000
): Promise<void> {
  await cluster.ask(peer, asked =>
    Promise.all(
      Object.entries(items).map(([item, value]) =>
        value === undefined
          ? asked.delete([list, item], null, { force: true })
          : asked.update([list, item], () => value)
      )
    )
  )
  await cluster.run(ms)
}

export function manyItems(
  count: number,
  value: (index: number) => string = String
): Record<string, string> {
  return Object.fromEntries(
    Array.from({ length: count }, (_, index) => [`item${index}`, value(index)])
  )
}

export function keyOf(item: string): Uint8Array {
  return itemKey(encodeUtf8(list), encodeUtf8(item))
}

/** The owners of the list in the order in which readers ask them, and then the other peers. */
export function peersOf(cluster: Cluster): {
  readonly owners: readonly [PeerId, PeerId, PeerId]
  readonly other: PeerId
} {
  const ring = cluster.running()[0]?.ringPeer?.ring()
  const owners = (ring?.owners(partitionOfKey(ring, keyOf('any'))) ?? []) as readonly [
    PeerId,
    PeerId,
    PeerId
  ]
  return { owners, other: cluster.peers.find(peer => !owners.includes(peer)) as PeerId }
}

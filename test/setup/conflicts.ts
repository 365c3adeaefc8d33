/** Makes an entry with conflicts on one real peer. */
import type { Collection, Peer } from '../../src/entry/public.ts'
import { until } from './until.ts'

/**
 * Applies each change to the entry as it is now, as devices would that cannot reach each other, and
 * stores the results as siblings. The last change is the latest, so its values are shown.
 */
export async function editApart<Value>(
  collection: Pick<Collection<Value>, 'peer' | 'list' | 'update'>,
  id: string,
  ...changes: readonly NoInfer<Partial<Value>>[]
): Promise<void> {
  const peer = collection.peer as Peer
  const key = [collection.list, id] as const
  const [base] = (await peer.get(key)).values
  if (base === undefined) throw new Error(`There is no entry ${id}.`)
  const results: Uint8Array[] = []
  for (const change of changes) {
    await peer.put(key, (await peer.get(key)).context, base)
    const earlierMs = Date.now()
    await until(() => Date.now() > earlierMs + 1)
    await collection.update(id, value => value && { ...value, ...change })
    results.push(...(await peer.get(key)).values)
  }
  const { context } = await peer.get(key)
  for (const result of results) await peer.put(key, context, result)
}

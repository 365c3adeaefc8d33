/**
 * Adapts a command's `Access` (its connection to a peer) to `operateActions`, the admin API that
 * lists, retries and abandons an app's stuck actions.
 */
import { decodeUtf8, encodeUtf8 } from '../../dynamo/core/bytes/codec.ts'
import { itemKey } from '../../dynamo/core/ring/two-part-key.ts'
import { operateActions, type ActionsOperator } from '../../entry/actions.ts'
import type { ListItem } from '../../platforms/nodejs/control/list-pages.ts'
import type { Access } from './access.ts'

export async function operatorOf(access: Access): Promise<ActionsOperator> {
  const ring = await access.ring()
  return operateActions({
    ring: () => ring,
    get: (key, options) => access.get(keyBytes(key), options),
    put: (key, context, value, options) =>
      access.put(keyBytes(key), context, encodeUtf8(value), options),
    delete: (key, context, options) => access.delete(keyBytes(key), context, options),
    range: async (list, { r, sloppy, limit }) => {
      const items: ListItem[] = []
      for await (const page of access.range(encodeUtf8(list), { r, sloppy, limit }))
        items.push(...page.items)
      const entries = items.map(({ item, siblings }) => ({
        itemText: decodeUtf8(item),
        values: siblings.flatMap(({ value }) => value ?? [])
      }))
      return { entries }
    }
  })
}

function keyBytes(key: string | readonly [list: string, item: string]): Uint8Array {
  return typeof key === 'string' ? encodeUtf8(key) : itemKey(encodeUtf8(key[0]), encodeUtf8(key[1]))
}

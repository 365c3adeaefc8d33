/**
 * Stores what this browser knows of its user, such as her name and the keys that link her devices,
 * as one row in IndexedDB. The row has a database of its own. Adding an object store to the groups'
 * database would raise that database's version, which fails the tabs that still use the old one.
 */
import { reading, resultOf } from '../../../adapters/indexeddb/requests.ts'
import { newPerson, type OwnPerson, type Stored } from '../../people/records/host.ts'
import { personFrom, storedPersonOf, type StoredPerson } from '../../people/records/stored-form.ts'
import { hasSameJsonText } from '../../../dynamo/core/json-shapes.ts'
import { withDatabase, writing } from '../device/record-database.ts'

const store = 'person'
const id = 'self'

/** `name` is the database's name. `changed` is called after each write that has changed the row. */
export function storedPerson(name: string, changed: () => void): Stored<OwnPerson> {
  return {
    read: () => withDatabase(name, store, database => reading(database, store, personIn)),
    update: async change => {
      const { person, isChanged } = await writing(name, store, async transaction => {
        const before = await personIn(transaction)
        const after = change(before)
        const isNew = !hasSameJsonText(after, before)
        if (isNew) transaction.objectStore(store).put({ id, person: storedPersonOf(after) })
        return { person: after, isChanged: isNew }
      })
      if (isChanged) changed()
      return person
    }
  }
}

async function personIn(transaction: IDBTransaction): Promise<OwnPerson> {
  const row = (await resultOf(transaction.objectStore(store).get(id))) as
    | { readonly person: StoredPerson }
    | undefined
  return personFrom(row?.person ?? newPerson)
}

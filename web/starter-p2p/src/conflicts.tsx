/** If two friends change one field at once, both values stay until somebody chooses. */
import type { Peer } from 'dynamesh'
import type { Group } from 'dynamesh/groups'
import { ConflictsBanner } from 'dynamesh/groups/dialogs'
import { keptItemsOf } from './groups.ts'
import { settingsOf } from './model.ts'

export function Conflicts({ group, peer }: { group: Group; peer: Peer }) {
  return (
    <>
      <ConflictsBanner
        group={group}
        collection={settingsOf(peer)}
        label={() => 'Name of the list'}
      />
      <ConflictsBanner
        group={group}
        collection={keptItemsOf(peer)}
        label={({ entry, field }) =>
          field === 'isDone' ? `Is “${entry.value.title}” done?` : 'Title of an item'
        }
      />
    </>
  )
}

/** An app without a `name`. The same script is also its service worker, which lists the groups. */
import { createElement } from 'react'
import { createRoot } from 'react-dom/client'
import { text } from '../../../../src/entry/browser-split.ts'
import { openGroups } from '../../../../src/entry/groups.ts'
import { DialogsProvider, ProfileDialog } from '../../../../src/entry/groups-dialogs.ts'
import { people } from '../../../../src/entry/groups-people.ts'
import { until } from '../../../../src/store/support/live.ts'
import { loadDatabases } from '../../../setup/releases/database-dump.ts'

const groups = openGroups({ people })
const never = new AbortController().signal

const tab = {
  groups,
  openGroups,
  loadDatabases,
  /** Adds the item, if any, and resolves to all items. */
  async visit(id: string, item?: string) {
    await using peer = await groups.open(id)
    const items = peer.collection('items', { of: text() })
    if (item !== undefined) await items.put(item, item)
    return await items.keys()
  },
  /** Shows the user's profile, and resolves to its first warning. */
  profileWarning: () =>
    new Promise<string>((onWarning, onError) => {
      const dialog = createElement(ProfileDialog, { onWarning, onClose: () => undefined })
      createRoot(document.body.appendChild(document.createElement('main'))).render(
        createElement(DialogsProvider, { groups, page: location.href, onError }, dialog)
      )
    }),
  async live() {
    await until(groups.live(), state => state.groups !== undefined, never)
    return groups.live().snapshot().groups
  }
}

declare global {
  const appTab: typeof tab
}

Object.assign(globalThis, { appTab: tab })

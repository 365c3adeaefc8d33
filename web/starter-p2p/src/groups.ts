/** The lists that this browser remembers. Each list is a group, with a secret of its own. */
import type { Peer } from 'dynamesh'
import { openGroups, type Group } from 'dynamesh/groups'
import { englishWords } from 'dynamesh/groups/dialogs'
import { groupFiles } from 'dynamesh/groups/files'
import { history } from 'dynamesh/groups/history'
import { notifications } from 'dynamesh/groups/notifications'
import { people } from 'dynamesh/groups/people'
import { useEffect } from 'react'
import { itemsOf, keptDays, neededFiles } from './model.ts'

const folder = new URL('.', location.href).pathname
const relay = (import.meta.env['VITE_RELAY'] as string | undefined) || `${location.origin}/relay`
const oldRelay = import.meta.env['VITE_OLD_RELAY'] as string | undefined
/** Tells you why a relay cannot be used. */
const logger = { ...console, debug: () => undefined, info: () => undefined }

export const groups = openGroups({
  people,
  history,
  notifications,
  files: groupFiles({ needed: neededFiles }),
  // Keeps the lists apart from those of other apps on this host, as on localhost or GitHub Pages.
  // Under another name a browser has other lists, so never change it once the app has users.
  name: `my-app ${folder}`,
  relays: oldRelay ? [relay, oldRelay] : relay,
  logger
})

/** The items of a list. Each edit through them leaves a signed line in the list's history. */
export const keptItemsOf = (peer: Peer) =>
  groups.history.keep(itemsOf(peer), { keepMs: keptDays * 86_400_000 })

/** Every link leads to this address. */
export const page = location.origin + location.pathname

export interface ListDialogProps {
  group: Group
  peer: Peer | undefined
  onClose: () => void
}

export const listWords = englishWords('list', 'lists')
export const { groupName: nameOf, personName: labelOf } = listWords

/** A removed person's edits would reach nobody now, and would surprise everybody if she came back. */
export const canEdit = ({ isReadOnly, isRemoved }: Group) => !isReadOnly && !isRemoved

/** While you change the relay, this tells you in the console whether a list still needs the old one. */
export function useOldRelayCheck(peer: Peer | undefined, isEditable: boolean) {
  useEffect(() => {
    if (!oldRelay || !peer || !isEditable) return
    const check = groups.files.of(peer).checkSwitchOff(oldRelay)
    check.then(({ isSafe, missing }) => {
      if (isSafe) logger.log(`This list can do without ${oldRelay}.`)
      else logger.warn(`Keep ${oldRelay} running.`, ...missing.map(({ message }) => message))
    }, logger.warn)
  }, [peer, isEditable])
}

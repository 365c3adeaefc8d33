/** A phone shows either all lists or one of them. A wide screen shows both. */
import type { Group } from 'dynamesh/groups'
import { LinkOpener } from 'dynamesh/groups/dialogs'
import { useBackgroundSync, useGroups } from 'dynamesh/groups/react'
import { useEffect } from 'react'
import { Notice } from './controls.tsx'
import { ErrorBoundary } from './error-boundary.tsx'
import { groups } from './groups.ts'
import { Home } from './home.tsx'
import { List } from './list.tsx'
import { homePath, listPath, useRoute } from './route.ts'
import { Toast } from './toast.tsx'

const leaveLink = (opened: Group | undefined) =>
  location.replace(opened ? listPath(opened.id) : homePath)

export function App() {
  const { listId, link } = useRoute()
  const lists = useGroups(groups)
  const unsyncedIds = useBackgroundSync(groups, listId).map(({ id }) => id)
  const group = lists?.find(({ id }) => id === listId)
  const isHome = !listId && !link
  // A new screen hides the control that has led to it, so the screen takes the keyboard's focus.
  useEffect(
    () => document.querySelector<HTMLElement>(isHome ? 'nav' : 'h2')?.focus(),
    [isHome, group?.id]
  )
  if (!lists) return null
  return (
    <div className={isHome ? 'app at-home' : 'app'}>
      <Home lists={lists} openId={listId} unsyncedIds={unsyncedIds} />
      <main>
        <ErrorBoundary key={link ?? listId}>
          {link && <LinkOpener link={link} home={homePath} onDone={leaveLink} />}
          {group && <List group={group} />}
          {listId && !group && (
            <Notice icon='link' title='This address opens no list here'>
              <p>
                An address works only on the device that it is from. Choose the list among yours, or
                ask an owner to invite you.
              </p>
              <a href={homePath}>All lists</a>
            </Notice>
          )}
          {isHome && lists.length > 0 && <Notice icon='list' title='Choose a list' />}
        </ErrorBoundary>
      </main>
      <Toast />
    </div>
  )
}

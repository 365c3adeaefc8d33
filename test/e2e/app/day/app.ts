/** A page with every kind of work: edits, shared text, a photo and an action, in one session. */
import { Doc } from 'yjs'
import { isStoreError } from '../../../../src/entry/browser-split.ts'
import { openSession, type Session } from '../../../../src/entry/session.ts'
import { syncDoc } from '../../../../src/entry/yjs.ts'
import { cluster, jobsOf, type Job } from './model.ts'

const add = <Name extends 'output' | 'button' | 'input'>(name: Name, label: string) =>
  document.body.appendChild(Object.assign(document.createElement(name), { ariaLabel: label }))

const opened = await openSession({
  cluster,
  url: '/api/mesh',
  join: new URLSearchParams(location.search).get('join') ?? '',
  logOut: async () => void (await fetch('/logout', { method: 'POST' }))
})
const login = add('output', 'Login')
if (opened === undefined) login.value = 'nobody'
else show(opened)

function show(session: Session): void {
  const { peer, actions, files } = session
  const [state, job, minutes] = [
    add('output', 'State'),
    add('output', 'Job'),
    add('output', 'Minutes')
  ]
  const [jobs, doc] = [jobsOf(peer), new Doc()]
  const text = doc.getText()
  const synced = syncDoc(peer, 'minutes', doc)
  session.login().subscribe(now => (login.value = now))
  session.sync().subscribe(now => (state.value = now))
  jobs
    .liveEntry('boiler')
    .subscribe(({ value }) => (job.value = `${value?.title}, ${value?.hours} hours`))
  text.observe(() => (minutes.value = text.toJSON()))

  const edit = (change: (job: Job) => Partial<Job>): Promise<unknown> =>
    jobs.update('boiler', old => old && { ...old, ...change(old) })
  const done = add('output', 'Done')
  const button = (label: string, act: () => Promise<unknown>): void => {
    const run = async (): Promise<void> => {
      done.value = ''
      await act()
      done.value = label
    }
    add('button', label).onclick = run
  }
  button('Add an hour', () => edit(({ hours }) => ({ hours: hours + 1 })))
  button('Type', async () => {
    text.insert(text.length, 'Valve changed. ')
    await synced.saved()
  })
  button('Take a photo', async () => {
    const photo = await files.add(
      'jobs',
      new Blob([new Uint8Array(200_000)], { type: 'image/png' })
    )
    await edit(() => ({ photo }))
  })
  button('Submit', () => actions.send('submit', 'boiler'))
  button('Sign out', () => signOut(session))
}

async function signOut(session: Session): Promise<void> {
  try {
    await session.signOut()
  } catch (error) {
    if (!isStoreError(error) || error.code !== 'ERR_UNSENT_WRITES') throw error
    // oxlint-disable-next-line no-alert -- The test answers the browser's own dialog.
    if (confirm(JSON.stringify(error.details))) await session.signOut({ force: true })
  }
}

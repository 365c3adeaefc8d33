/** What a user does with files. */
import type { FileReference } from '../../../../src/entry/files.ts'
import type { Work } from './ledger.ts'
import { fileBytesMax } from './model.ts'
import type { Screen } from './screen.ts'
import { begin, taken, type Step } from './step.ts'

type File = Work & { readonly reference: FileReference }

export const fileSteps = {
  /** One photo in twelve is too large for the server. */
  photo: screen => add(screen, screen.page.device.world.scene.oneIn(12) ? fileBytesMax + 1 : 500),
  /** A video travels in parts. */
  video: screen => add(screen, screen.page.device.world.scene.pick([400_000, 1_200_000])),
  copy: screen => withFile(screen, file => copy(screen, file)),
  delete: screen => withFile(screen, file => remove(screen, file)),

  move: screen =>
    withFile(screen, async file => {
      await copy(screen, file)
      if (!screen.page.device.isLeaving) await remove(screen, file)
    }),

  /** Opens a file of any user, and another device's video if it can. It goes on in the background. */
  async view({ page, session, account }) {
    const { scene, ledger } = page.device.world
    const files = ledger.all
      .filter(isFile)
      .filter(({ arrivedAtMs, team }) => arrivedAtMs !== undefined && team === undefined)
    const videos = files.filter(file => file.reference.size > 1000 && file.account !== account)
    if (files.length === 0) return
    const file = scene.pick(videos.length > 0 ? videos : files)
    const look = async (blob: Blob): Promise<void> => {
      scene.count('checked: bytes of a file')
      if (!contentOf(file).equals(Buffer.from(await blob.arrayBuffer())))
        scene.found('BROKE', `${page.name} shows other bytes for ${file.token}`)
    }
    const unsubscribe = session.files.live(file.reference).subscribe(({ state, blob, error }) => {
      if (blob !== undefined) scene.watch(look(blob))
      if (
        state === 'failed' &&
        error !== undefined &&
        !['ERR_CLOSED', 'ERR_ABORTED'].includes(error.code)
      )
        scene.found('BROKE', `${page.name} cannot show ${file.token}: ${error.message}`)
    })
    page.after(15_000, unsubscribe)
  }
} satisfies Record<string, Step>

function add(screen: Screen, size: number): Promise<void> {
  const { scene } = screen.page.device.world
  const work = begin(screen, 'file')
  const blob = new Blob([Buffer.alloc(size, work.token)])
  const adding = screen.session.files.add('photos', blob, { encrypt: scene.oneIn(4) })
  return taken(screen, [work], adding.then(noting(screen, work)))
}

function copy(screen: Screen, source: File): Promise<void> {
  const work = Object.assign(begin(screen, 'file'), { source })
  screen.page.note(`${work.token} is a copy of ${source.token}`)
  return taken(
    screen,
    [work],
    screen.session.files.copy(source.reference, 'photos').then(noting(screen, work))
  )
}

/** A delete is work too. It has arrived when the storage has its mark. */
export function remove(screen: Screen, file: File): Promise<void> {
  const work = Object.assign(begin(screen, 'file'), {
    deletes: file,
    path: file.reference.path,
    team: file.team
  })
  screen.page.note(`${work.token} is the delete of ${file.token}`)
  file.isGivenUp = true
  return taken(screen, [work], screen.session.files.delete(file.reference))
}

/** Picks a file of the user that this device has added, or that another device has sent. */
async function withFile(screen: Screen, act: (file: File) => Promise<void>): Promise<void> {
  const { page, account } = screen
  const { scene, ledger } = page.device.world
  const own = ledger.awaitedBy(account, page)
  const files = ledger.all
    .filter(isFile)
    .filter(file => file.account.user === account.user && file.isGivenUp !== true)
    .filter(({ team }) => team === undefined)
    .filter(file => own.includes(file) || !ledger.isAtRisk(file))
  if (files.length > 0) await act(scene.pick(files))
}

export function isFile(work: Work): work is File {
  return work.reference !== undefined && work.acceptedAtMs !== undefined
}

/** A frozen page hears of its file's path when another tab has long sent or discarded that file. */
export function noting({ page }: Screen, work: Work): (reference: FileReference) => void {
  return reference => {
    Object.assign(work, { reference, path: reference.path })
    const { site, ledger } = page.device.world
    site.noteArrivals()
    if (ledger.discardedPaths.has(reference.path)) work.isGivenUp = true
    if (work.arrivedAtMs !== undefined) work.wasCalledSent = false
  }
}

function contentOf(file: File): Buffer {
  const { source, reference, token } = file
  return source === undefined ? Buffer.alloc(reference.size, token) : contentOf(source as File)
}

/** A page that shows files, and never lets go of a blob that it has been given. */
import { openFiles, type FileReference, type Files } from '../../../../src/entry/files.ts'

let files: Files
const shown: Blob[] = []

const app = {
  async open(url: string): Promise<void> {
    files = await openFiles({ storage: 'ada', url, user: 'ada' })
  },
  add: (group: string, text: string) => files.add(group, new Blob([text])),
  isSent: (): boolean => files.uploads().snapshot().unsent.length === 0,
  async show(file: FileReference): Promise<string> {
    const blob = await files.get(file)
    shown.push(blob)
    return blob.text()
  },
  signOut: () => files.forget()
}

export type App = typeof app
Object.assign(globalThis, { app })

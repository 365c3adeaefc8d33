/**
 * The files of a card, with previews of images. A file can be attached offline.
 *
 * @jsxImportSource react
 */
import type { FileReference } from 'dynamesh/files'
import { useFile } from 'dynamesh/files/react'
import { useEntries } from 'dynamesh/react'
import { newId, type Board } from '../../model.ts'
import { useBoardSession } from '../state/session.ts'
import { attempt } from '../state/problem.ts'

export function Attachments({ board, card }: { board: Board; card: string }) {
  const { files } = useBoardSession()
  const attachments = board.attachments.in(card)
  const { entries } = useEntries(attachments)
  const attach = async (chosen: File): Promise<void> => {
    const file = await files.add(board.board.list, chosen)
    await attachments.put(newId(), { name: chosen.name, file })
  }
  return (
    <section className='attachments' aria-label='Attachments'>
      <h3>Attachments</h3>
      <ul>
        {entries.map(({ id, value: { name, file } }) => (
          <li key={id}>
            {file && <Attachment name={name} file={file} />}
            <button
              className='quiet'
              aria-label={`Remove ${name}`}
              onClick={() => attempt(attachments.delete(id))}
            >
              Remove
            </button>
          </li>
        ))}
      </ul>
      <input
        type='file'
        multiple
        aria-label='Attach files'
        onChange={({ target }) => {
          for (const chosen of target.files ?? []) attempt(attach(chosen))
          target.value = ''
        }}
      />
    </section>
  )
}

function Attachment({ name, file }: { name: string; file: FileReference }) {
  const { url, blob, state } = useFile(useBoardSession().files, file)
  if (url === undefined) return <span className='soft'>{`${name}: ${state}`}</span>
  return (
    <a href={url} download={name}>
      {blob?.type.startsWith('image/') === true && <img src={url} alt='' />}
      {name}
    </a>
  )
}

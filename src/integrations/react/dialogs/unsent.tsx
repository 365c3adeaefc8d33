/**
 * The two screens for edits that never reached their group.
 *
 * Ben edits offline, and meanwhile Ada removes him or makes him a viewer, so his device can no
 * longer send those edits. `UnsentEditsBanner` shows them to him, and lets him save them as a file.
 * He sends that file to Ada, who chooses in `ReviewEditsDialog` which of them to accept.
 */
/** @jsxImportSource react */
import { useState, type ReactNode } from 'react'
import type { Group } from '../../../groups/api/groups.ts'
import type { UnsentEdit } from '../../../groups/api/people.ts'
import { useUnsentEdits } from '../use-unsent-edits.ts'
import { ConfirmChange } from './confirm.tsx'
import { ActionButton, Dialog } from './controls.tsx'
import { useDialogs, type Closable } from './provider.tsx'

interface EditsProps {
  readonly group: Group
  readonly describe: (edit: UnsentEdit) => string | undefined
}

/** The edits that the app can describe, each with its text. */
const described = (edits: readonly UnsentEdit[], describe: EditsProps['describe']) =>
  edits
    .map(edit => ({ id: edit.id, text: describe(edit) }))
    .filter(({ text }) => text !== undefined)

type BannerProps = EditsProps & { readonly onSave: (file: Blob) => void }

/**
 * Lists the edits that the group never got, if there are any, and lets the user discard them.
 * `describe` says what an edit does, or hides it with `undefined`. `onSave` gets a file with the
 * edits, which the user can send to an owner.
 *
 * @example const banner = <UnsentEditsBanner group={group} describe={edit => edit.text} onSave={file => open(URL.createObjectURL(file))} />
 */
export function UnsentEditsBanner({ group, describe, onSave }: BannerProps): ReactNode {
  const { groups, words, onError } = useDialogs()
  const unsent = useUnsentEdits(groups, group, onError)
  const [isDiscarding, setDiscarding] = useState(false)
  if (!unsent) return null
  const own = unsent.edits.filter(({ isOwn }) => isOwn)
  const isUnsure = own.some(({ mayHaveArrived }) => mayHaveArrived)
  return (
    <div className='banner unsent'>
      {own.length > 0 && `${isUnsure ? words.editsMaybeUnsent : words.editsUnsent} `}
      {own.length < unsent.edits.length && `${words.editsOfOthers} `}
      {words.sendEdits}
      <ul>
        {described(own, describe).map(({ id, text }) => (
          <li key={id}>{text}</li>
        ))}
      </ul>
      <button onClick={() => onSave(unsent.file)}>{words.saveEdits}</button>
      <button className='plain aside' onClick={() => setDiscarding(true)}>
        {words.discardEdits}
      </button>
      {isDiscarding && (
        <ConfirmChange
          question={words.askDiscard}
          change={unsent.discard}
          onClose={() => setDiscarding(false)}
        />
      )}
    </div>
  )
}

interface ReviewProps extends EditsProps, Closable {
  readonly file: Blob
  readonly edits: readonly UnsentEdit[]
}

/**
 * Lets an owner choose which `edits` of a `file` to accept. `groups.people.readEdits` reads the
 * edits from the file. An edit for which `describe` returns `undefined` is neither shown nor
 * accepted.
 *
 * @example const review = async (file: Blob) => <ReviewEditsDialog group={group} file={file} edits={await groups.people.readEdits(group.id, file)} describe={edit => edit.text} onClose={close} />
 */
export function ReviewEditsDialog({
  group,
  file,
  edits,
  describe,
  onClose
}: ReviewProps): ReactNode {
  const { groups, words } = useDialogs()
  const [isRefused, setRefused] = useState<Record<string, boolean>>({})
  const shown = described(edits, describe)
  const accept = () => {
    const only = shown.map(({ id }) => id).filter(id => !isRefused[id])
    return groups.people.acceptEdits(group.id, file, { only }).then(onClose)
  }
  return (
    <Dialog title={words.reviewEdits} onClose={onClose}>
      <ul className='people'>
        {shown.map(({ id, text }) => (
          <li key={id} className='row'>
            <label className='row grow'>
              <input
                type='checkbox'
                checked={!isRefused[id]}
                onChange={({ target }) => setRefused({ ...isRefused, [id]: !target.checked })}
              />{' '}
              {text}
            </label>
          </li>
        ))}
      </ul>
      {shown.length === 0 ? (
        <p>{words.hasAllEdits}</p>
      ) : (
        <ActionButton className='primary' action={accept}>
          {words.acceptEdits}
        </ActionButton>
      )}
    </Dialog>
  )
}

/** One entry on top of the table: a form if it can be edited, and else its values as text. */
import { useState } from 'preact/hooks'
import { byteCount } from '../model/plain-text.ts'
import { useWarningAtClose } from '../model/use-warning-at-close.ts'
import { PlainText } from '../view/plain-text.tsx'
import {
  ask,
  useReading,
  type Opened,
  type Reading,
  type Refused,
  type Written
} from './command.ts'
import { useDesk, type Wanted } from './desk.ts'
import { Confirm, Modal, Problem, Remark, timeText } from './parts.tsx'
import { JsonField, ValueField } from './value-field.tsx'

interface SheetProps {
  readonly wanted: Wanted
  readonly onClose: () => void
}

export function EntrySheet({ wanted, onClose }: SheetProps) {
  const [readings, setReadings] = useState(0)
  const props = { key: readings, onClose, onReadAgain: () => setReadings(readings + 1) }
  if ('key' in wanted) return <StoredEntry entryKey={wanted.key} {...props} />
  const { list, shape } = wanted
  return <Sheet list={list} typed={{ shape, value: shape.blank }} {...props} />
}

interface Shared {
  readonly onClose: () => void
  readonly onReadAgain: () => void
}

/** It is read once, so that no change of a user moves the form under the operator's hands. */
function StoredEntry({ entryKey, ...shared }: Shared & { readonly entryKey: string }) {
  const { answer, refused } = useReading('entry', { key: entryKey }, 0)
  if (answer !== undefined)
    return <Sheet list={answer.list} typed={answer.typed} opened={answer} {...shared} />
  return (
    <Modal class='sheet' label='Entry' onLeave={shared.onClose}>
      <div class='sheet-form'>
        <SheetHead
          list={undefined}
          title={refused ? 'Not read' : 'Reading…'}
          onLeave={shared.onClose}
        />
        <div class='sheet-body'>
          <Problem refused={refused} onRetry={shared.onReadAgain} />
        </div>
      </div>
    </Modal>
  )
}

interface FormProps extends Shared, Pick<Opened, 'list' | 'typed'> {
  /** Not there for a new entry. */
  readonly opened?: Opened
}

/** Like the ids of own entries, so that a new entry is the last of a list in the order of time. */
const newId = (): string =>
  `${Date.now().toString(36).padStart(9, '0')}-${crypto.randomUUID().slice(0, 8)}`

interface WriteState {
  readonly isBusy?: true
  readonly refused?: Refused | undefined
}

function Sheet({ list, typed, opened, onClose, onReadAgain }: FormProps) {
  const { overview, changed } = useDesk()
  const [id, setId] = useState<string>(() => opened?.id ?? newId())
  const [value, setValue] = useState(typed?.value)
  const [asking, setAsking] = useState<'delete' | 'discard'>()
  const [state, setWrite] = useState<WriteState>({})
  const isChanged = JSON.stringify(value) !== JSON.stringify(typed?.value)
  const mayEdit = overview.mayEdit && typed !== undefined
  useWarningAtClose(isChanged)
  const write = async (done: string, writing: Promise<Reading<Written>>): Promise<void> => {
    setWrite({ isBusy: true })
    const result = await writing
    if (result.answer === undefined) return setWrite({ refused: result.refused })
    changed(result.answer.remark ?? done)
    onClose()
  }
  const save = (event: Event): void => {
    event.preventDefault()
    void (opened === undefined
      ? write('Added.', ask('add', { list: list ?? '', id, value }))
      : write('Saved.', ask('edit', { key: opened.key, before: typed?.value, after: value })))
  }
  const leave = (): void => (isChanged ? setAsking('discard') : onClose())
  const answered = (agrees: boolean): void => {
    setAsking(undefined)
    if (agrees && asking === 'discard') onClose()
    else if (agrees && opened !== undefined)
      void write('Deleted.', ask('delete', { key: opened.key, context: opened.context }))
  }
  return (
    <Modal class='sheet' label='Entry' onLeave={leave}>
      <form class='sheet-form' autocomplete='off' onSubmit={save}>
        <SheetHead list={list} title={opened?.id ?? 'New entry'} onLeave={leave} />
        <div class='sheet-body'>
          <Remark text={opened?.remark} />
          {opened === undefined && (
            <label class='field'>
              <span class='field-name'>id</span>
              <input
                class='input mono'
                required
                value={id}
                onInput={({ currentTarget }) => setId(currentTarget.value)}
              />
            </label>
          )}
          {mayEdit ? (
            <Fields shape={typed.shape} value={value} onChange={setValue} />
          ) : (
            opened?.texts.map((text, at) => (
              <p key={at} class='code-block'>
                <PlainText text={text} lengthMax={65_536} lines />
              </p>
            ))
          )}
          {opened !== undefined && <Conflicts conflicts={opened.conflicts} />}
          {opened !== undefined && <Writes writes={opened.writes} />}
        </div>
        {overview.mayEdit && opened?.isInModel !== false && (
          <SheetFoot
            state={state}
            verb={opened === undefined ? 'Add' : typed && 'Save'}
            isChanged={isChanged}
            onDelete={() => setAsking('delete')}
            onReadAgain={onReadAgain}
          />
        )}
      </form>
      {asking === 'delete' && (
        <Confirm title='Delete this entry?' verb='Delete' onAnswer={answered}>
          “<PlainText text={id} />” goes from all devices. Its files stay. If a user has edited it
          offline, that edit brings it back.
        </Confirm>
      )}
      {asking === 'discard' && (
        <Confirm title='Discard your changes?' verb='Discard' onAnswer={answered}>
          They are not saved.
        </Confirm>
      )}
    </Modal>
  )
}

interface FootProps extends Pick<Shared, 'onReadAgain'> {
  readonly state: WriteState
  /** An entry that cannot be read can only be deleted. */
  readonly verb: 'Add' | 'Save' | undefined
  readonly isChanged: boolean
  readonly onDelete: () => void
}

function SheetFoot({
  state: { isBusy, refused },
  verb,
  isChanged,
  onDelete,
  onReadAgain
}: FootProps) {
  const isNew = verb === 'Add'
  // Saved again, the change of a counter could count twice. A new entry refuses its id the second time.
  const isStale = !isNew && (refused?.mayBeWritten === true || refused?.code === 'ERR_CONFLICT')
  return (
    <div class='sheet-foot'>
      <Problem
        refused={refused}
        onRetry={isStale ? onReadAgain : undefined}
        retryWords='Read the entry again'
      />
      {!isNew && (
        <button
          type='button'
          class='button button-quiet-danger'
          disabled={isBusy}
          onClick={onDelete}
        >
          Delete
        </button>
      )}
      {verb !== undefined && (
        <button class='button button-main' disabled={isBusy || isStale || !(isNew || isChanged)}>
          {verb}
        </button>
      )}
    </div>
  )
}

/** A register may take more than its field offers, such as `null` for a text. JSON can say all. */
function Fields(props: Omit<Parameters<typeof ValueField>[0], 'name'>) {
  const [isJson, setJson] = useState(false)
  const flip = ({ currentTarget }: { currentTarget: HTMLButtonElement }): void => {
    if (currentTarget.form?.reportValidity() === true) setJson(!isJson)
  }
  return (
    <>
      {isJson ? <JsonField name='value' {...props} /> : <ValueField name={undefined} {...props} />}
      {props.shape.kind !== 'json' && (
        <p>
          <button type='button' class='link-button' onClick={flip}>
            {isJson ? 'Edit as a form' : 'Edit as JSON'}
          </button>
        </p>
      )}
    </>
  )
}

interface HeadProps {
  readonly list: string | undefined
  readonly title: string
  readonly onLeave: () => void
}

function SheetHead({ list, title, onLeave }: HeadProps) {
  return (
    <div class='sheet-head'>
      <div>
        {list !== undefined && (
          <p class='fine'>
            <PlainText text={list} lengthMax={200} />
          </p>
        )}
        <h2>
          <PlainText text={title} lengthMax={200} />
        </h2>
      </div>
      <button type='button' class='button button-small' onClick={onLeave}>
        Close
      </button>
    </div>
  )
}

function Conflicts({ conflicts }: Pick<Opened, 'conflicts'>) {
  if (conflicts.length === 0) return null
  return (
    <section class='field' aria-label='Conflicts'>
      <p class='notice notice-alone'>
        These values have lost to a concurrent edit. A change of their field ends them.
      </p>
      {conflicts.map(({ field, text, writer, atMs }, at) => (
        <div key={at} class='field'>
          <span class='field-name'>
            <PlainText text={field || 'value'} />
          </span>
          <p class='code-block'>
            <PlainText text={text} lengthMax={65_536} lines />
          </p>
          <p class='fine'>
            Written {timeText(atMs)} by <PlainText text={writer ?? 'an unknown peer'} />
          </p>
        </div>
      ))}
    </section>
  )
}

function Writes({ writes }: Pick<Opened, 'writes'>) {
  return (
    <ul class='fine sheet-writes'>
      {writes.map(({ atMs, bytes, expiresAtMs }, at) => (
        <li key={at}>
          Written {timeText(atMs)} · {byteCount(bytes)}
          {expiresAtMs !== undefined && ` · expires ${timeText(expiresAtMs)}`}
        </li>
      ))}
    </ul>
  )
}

/**
 * The page of `run.ts`. Each check gives its problems. It is JavaScript, because a checkout lacks
 * most of these editors.
 */
/* oxlint-disable typescript/no-unsafe-call, typescript/no-unsafe-member-access, typescript/no-unsafe-return -- Their types are not installed. */
import { EditorView as CodeMirror } from '@codemirror/view'
import { createPeer } from 'dynamesh'
import { syncDoc } from 'dynamesh/yjs'
import { schema } from 'prosemirror-schema-basic'
import { EditorState } from 'prosemirror-state'
import { EditorView as ProseMirror } from 'prosemirror-view'
import Quill from 'quill'
import QuillCursors from 'quill-cursors'
import { yCollab } from 'y-codemirror.next'
import { yCursorPlugin, ySyncPlugin } from 'y-prosemirror'
import { Awareness } from 'y-protocols/awareness'
import { QuillBinding } from 'y-quill'
import { createRelativePositionFromTypeIndex, Doc, XmlElement, XmlText } from 'yjs'
import { tiptapEditor } from './tiptap-editor.js'

const peer = await createPeer({ cluster: 'editors', storage: 'memory', settleMs: 0 })
const user = { name: 'Ada', color: '#30bced' }

async function open(key) {
  const [doc, errors] = [new Doc(), []]
  const awareness = new Awareness(doc)
  const { loaded, saved } = syncDoc(peer, key, doc, {
    awareness,
    onError: error => errors.push(String(error.cause ?? error))
  })
  await loaded
  return {
    doc,
    awareness,
    saved,
    errors,
    user,
    element: document.body.appendChild(document.createElement('div'))
  }
}

async function until(holds) {
  for (const endMs = performance.now() + 60_000; !holds(); await new Promise(requestAnimationFrame))
    if (performance.now() > endMs) throw new Error(`waited in vain for ${holds}`)
}

function writeParagraph(doc) {
  const [paragraph, text] = [new XmlElement('paragraph'), new XmlText('Hello')]
  paragraph.insert(0, [text])
  doc.getXmlFragment('default').insert(0, [paragraph])
  return text
}

function writeText(doc) {
  doc.getText().insert(0, 'Hello')
  return doc.getText()
}

async function uniqueIds() {
  const idsOf = editor => editor.getJSON().content.map(({ attrs }) => attrs.id)
  const start = async side => {
    const editor = tiptapEditor(side)
    await until(() => editor.isInitialized)
    return editor
  }
  const [ada, ben, old] = [await open('new'), await open('new'), await open('old')]
  const editors = [await start(ada), await start(ben)]
  const problems = [ada, ben].some(({ doc }) => doc.store.clients.size > 0)
    ? ['opening an empty document is an edit']
    : []
  editors[0].chain().insertContent('One').run()
  editors[0].chain().splitBlock().insertContent('Two').run()
  await until(() => editors[1].getText().includes('Two'))
  const [mine, theirs] = editors.map(idsOf)
  if (new Set(mine.filter(Boolean)).size !== 2 || mine.join() !== theirs.join())
    problems.push(`the ids are ${mine} and ${theirs}`)
  writeParagraph(old.doc)
  editors.push(await start(old))
  if (!old.doc.getXmlFragment('default').get(0).getAttribute('id'))
    problems.push('a stored paragraph gets no id')
  for (const editor of editors) editor.destroy()
  return [...problems, ...ada.errors, ...ben.errors, ...old.errors]
}

/** Another user says one state after another, and at last an honest one, which must be shown. */
async function withVisitor(key, write, startEditor) {
  const ben = await open(key)
  const text = write(ben.doc)
  await ben.saved()
  const ada = await open(key)
  startEditor(ada)
  const [anchor, head] = [1, 3].map(index => createRelativePositionFromTypeIndex(text, index))
  const style = 'red; position: fixed; background-image: url(/planted)'
  const positions = [
    {},
    7,
    { item: { client: ben.doc.clientID, clock: -1 } },
    { tname: null, type: {} }
  ]
  const states = [
    {
      user: { name: '<img src="/planted">', color: style, colorLight: style },
      cursor: { anchor, head }
    },
    { user: { name: { toString: 1 }, color: [style] }, cursor: { anchor, head } },
    { user: 'Ben', cursor: { anchor, head } },
    ...[7, { x: 1 }, { anchor }, ...positions.map(position => ({ anchor, head: position }))].map(
      cursor => ({ cursor })
    ),
    { user: { name: 'Honest Ben', color: '#0b7f6a' }, cursor: { anchor, head } }
  ]
  const problems = []
  for (const [step, state] of states.entries()) {
    // Editors keep the element of a cursor, and so its first colour, until the cursor has gone.
    for (const said of [{ step: `before ${step}` }, { ...state, step }]) {
      ben.awareness.setLocalState(said)
      await until(() => ada.awareness.getStates().get(ben.doc.clientID)?.step === said.step)
    }
    await new Promise(requestAnimationFrame)
    await new Promise(requestAnimationFrame)
    if (ada.element.querySelector('[style*="planted"], img[src*="planted"]'))
      problems.push(`state ${step} became style or markup`)
  }
  if (problems.length + ada.errors.length === 0)
    await until(() => ada.element.textContent.includes('Honest Ben'))
  return [...problems, ...ada.errors]
}

const checks = {
  'unique ids': uniqueIds,
  Tiptap: key => withVisitor(key, writeParagraph, tiptapEditor),
  ProseMirror: key =>
    withVisitor(key, writeParagraph, ({ element, doc, awareness }) => {
      const plugins = [ySyncPlugin(doc.getXmlFragment('default')), yCursorPlugin(awareness)]
      return new ProseMirror(element, { state: EditorState.create({ schema, plugins }) })
    }),
  CodeMirror: key =>
    withVisitor(key, writeText, ({ element, doc, awareness }) => {
      return new CodeMirror({
        parent: element,
        doc: doc.getText().toString(),
        extensions: [yCollab(doc.getText(), awareness)]
      })
    }),
  Quill: key =>
    withVisitor(key, writeText, ({ element, doc, awareness }) => {
      Quill.register('modules/cursors', QuillCursors)
      return new QuillBinding(
        doc.getText(),
        new Quill(element, { modules: { cursors: true } }),
        awareness
      )
    })
}

globalThis.check = name => checks[name](name)

/** Texts of real languages, each with queries that must find it and queries that must not. */
type Example = readonly [
  name: string,
  text: string,
  found: readonly string[],
  missed: readonly string[]
]

export const examples: readonly Example[] = [
  [
    'English',
    "Ada's fever: 38.5°C",
    ['FEV', 'ada', "ada's", 'ada’s', '38.5', 'fever ada'],
    ['ever', 'fever ben', '39']
  ],
  ['French', "Crème à l'œuf", ['creme', 'CRÈME', 'cre\u0300me', 'oeuf', "l'oeuf"], ['euf']],
  ['German', 'Große Übel\u00adkeit', ['grosse', 'GROẞE', 'ubelkeit', 'übel'], ['keit']],
  ['Turkish', 'İlaç ılık', ['ilac', 'İLAÇ', 'ILIK', 'ilik'], ['lac']],
  ['Polish', 'Łódź, gorączka', ['lodz', 'goracz'], ['odz']],
  ['Vietnamese', 'Đã uống sữa', ['da uong sua', 'SỮA'], ['ong']],
  ['Greek', 'Πυρετός', ['πυρετοσ', 'ΠΥΡΕΤΟΣ', 'πυρ'], ['ρετος']],
  ['Russian', 'Ребёнок спит', ['ребенок', 'СПИ'], ['бенок']],
  ['Arabic', 'شَرِبَ الحَلِيب', ['شرب', 'الحل'], ['ماء']],
  ['Hebrew', 'שָׁתָה חָלָב', ['חלב', 'שת'], ['לב']],
  ['Hindi', 'दूध पिया', ['दूध', 'पि'], ['दध', 'या']],
  [
    'Chinese',
    '宝宝今天喝了120ml牛奶。',
    ['牛奶', '奶', '今天喝', '120', '宝宝 牛奶'],
    ['奶牛', '明天']
  ],
  [
    'Japanese',
    '東京と京都でミルクを飲んだ',
    ['京都', 'みるく', 'ﾐﾙｸ', '東京と京都でミルクを飲'],
    ['東京都', '飲んた', '東京と京都でミルクを買']
  ],
  ['Korean', '아기가 분유를 먹었다', ['분유', '먹었', '아기'], ['우유']],
  ['Thai', 'วันนี้ลูกดื่มนมแล้ว', ['นม', 'ดื่ม', 'ลูกดื่มนมแล้ว'], ['น้ำ', 'ลูกดื่มนมแล้วนะ']],
  ['fractions', '1½ spoons', ['1', '½', '1/2', '1½'], ['11']],
  ['Arabic and Persian digits', '٣٨ ۱۲۰', ['38', '۳۸', '120', '١٢'], ['39']],
  ['zero-width spaces', 'cough\u200bsyrup ดื่ม\u200bนม', ['syrup', 'ดื่มนม'], ['rup']],
  ['emoji', 'Bath🛁 and ❤️', ['🛁', '❤', 'bath'], ['🍼', '', ' ?! ']],
  [
    'an ISO date',
    'vaccine 2027-03-05',
    [
      '2027-03-05',
      '2027-3-5',
      '2027/03/05',
      '2027.3.5',
      '5.3.2027',
      '05.03.2027',
      '2027年3月5日',
      '2027-03',
      '2027-3',
      '03-05',
      '3/5',
      '2027',
      '2027‑03‑05'
    ],
    ['2027-05-03', '3.5.2027', '2027-05', '05-03', '5/3', '2027-03-15', '2026-03-05', '3.5', '3:05']
  ],
  [
    'the 15th',
    '2027-03-15',
    ['2027-03-1', '3/15'],
    ['2027-03-01', '1.3.2027', '2027-3-1 ', '3/5', '03/01']
  ],
  [
    'a date with dots',
    'am 5.3.2027.',
    ['5.3.2027', '05.03.2027', '5.3.', '05.03', '2027-03-05', '2027'],
    ['3.5.2027', '15.3.2027', '2027-05-03', '5.3.2028']
  ],
  [
    'a date whose order is not known',
    '3/5/2027',
    ['3/5', '03/05/2027', '3-5-2027', '2027'],
    ['5/3', '2027-03-05', '2027-05-03', '13/5']
  ],
  [
    'a range of dates',
    '05.03.2027–09.03.2027',
    ['5.3.2027', '9.3.2027', '2027-03-09'],
    ['7.3.2027']
  ],
  ['a timestamp', '2027-03-05T14:30:00Z', ['2027-03-05', '14:30', '5.3.2027 14:30'], ['30:14']],
  [
    'times',
    '9:05-14:30',
    ['9:05', '09:05', '14:30', '14:3', '14', '１４：３０'],
    ['9:5', '4:30', '14:05', '9:30', '14/30']
  ],
  [
    'a Chinese date',
    '2027年3月5日打疫苗',
    ['3月5日', '03月05日', '5日', '2027-03-05', '3月 疫苗', '３月'],
    ['5月3日', '3月15日', '5月', '7年', '2027年5月3日']
  ],
  ['another Chinese date', '12 月 15 日', ['12月15日', '12月'], ['2月', '5日', '12月1日']],
  ['a Korean date', '3월 5일 접종', ['3월 5일', '3월5일'], ['5월 3일', '3월 15일']],
  ...['1,250.50', '1.250,50', '1 250,50', '1\u202f250,50', '1’250.50', '1250.50', '١٬٢٥٠٫٥٠'].map(
    (amount): Example => [
      `the amount ${amount}`,
      `rent EUR${amount}`,
      ['1250', '125', '1250.5', '1250,50', '1,250', '1.250,50', '1 250', "1'250.50", '1250 rent'],
      ['50', '12500', '125050', '1250.6', '1,251', '12,500', '12.50', '125 rent']
    ]
  ),
  ['a whole amount', '1500', ['1,500', '1 500', '15'], ['1.5', '1 egg', '500', '15,000']],
  ['an Indian amount', '₹1,25,000', ['125000', '125,000', '1,25,000', '₹'], ['25000', '1250000']],
  [
    'decimals',
    '1.05 kg at 52.520008',
    ['1,05', '1.0', '52.520', '52.52'],
    ['1.5', '105', '5 kg', '52520', '1/05']
  ],
  ['a list of numbers', 'rooms 3,4,7', ['3', '4', '7'], ['34']],
  [
    'a telephone number',
    '030-1234-5678',
    ['03012345678', '030 1234', '5678', '03'],
    ['5678-1234', '678']
  ],
  ...['(555) 123-4567', '(555)123-4567', '555.123.4567'].map((number): Example => [
    `the telephone number ${number}`,
    `call ${number}`,
    ['5551234567', '555-123-4567', '555 123 4567', '555.123.4567', '(555) 123-4567'],
    ['555-4567', '123-555']
  ]),
  ['an amount that is no telephone number', '12500.50', ['12500'], ['1250050']],
  [
    'units and codes',
    '120ml B12 m² 10³',
    ['120 ml', '120ml', 'b12', 'B-12', '12', 'm2', 'ml'],
    ['1ml', 'b120', '103', '20']
  ],
  [
    'hyphens',
    'E-Mail, Wi‑Fi, oat-milk, COVID-19',
    [
      'email',
      'e-mail',
      'e mail',
      'mail',
      'wifi',
      'wi-fi',
      'oatmilk',
      'milk',
      'covid19',
      'covid-19'
    ],
    ['ail', 'e-milk', 'mailwi']
  ],
  ['no hyphens', 'email, oat milk', ['e-mail', 'oat-milk'], ['mail']],
  ['a letter after a digit', '3D printer, 4K TV', ['3d-printer', '4K-TV'], ['3d-scanner']],
  ['the same with a hyphen', '3D-Drucker', ['3d-drucker', '3d drucker', '3ddrucker'], ['2d']],
  ['dashes', 'tea—milk', ['tea', 'milk'], ['team']],
  [
    'abbreviations',
    'U.S.A., R&D, ada@example.com',
    ['usa', 'u.s.a.', 'r&d', 'example.com', 'ada@example.com', '@example'],
    ['d&r', '@ada']
  ],
  [
    'C++',
    'C++ and A+, #12, 5 €, 50%',
    ['c++', 'c', 'a+', '#12', '12', '#', '€', '€5', '5€', '50 %'],
    ['c#', '#5', '$', '£5', '#50']
  ],
  ['no C++', 'cats + 12 dogs #3', ['+', '#3', 'cat*', '"cats"'], ['c++', '#12']],
  ['symbols', '★ Acme™ § 5 → ✓ ≠', ['★', 'acme', '§5', '→', '✓', '≠'], ['☆', '⭐', '←', '=']],
  [
    'apostrophes',
    'O’Brien',
    ["o'brien", 'obrien', 'brien', 'o´brien', 'o`brien', 'oʼbrien'],
    ['rien']
  ],
  [
    'signs that people type as an apostrophe',
    'ʿAli Qurʾan Gorʹkij O′Hara O‛Neil',
    ['ali', 'quran', "qur'an", 'gorkij', "o'hara", 'oneil'],
    ['li']
  ],
  ['a trade mark', 'Acme™Pro', ['acme', 'pro', 'acme™', 'Acme™Pro'], ['acmet']],
  ['Catalan', 'COL·LEGI, tea·milk', ['collegi', 'col·legi', 'coŀlegi', 'col.legi'], ['team']],
  ['Hausa', 'Ɗan ɓera ƙasa ƴaƴa', ['dan', 'bera', 'kasa', 'yaya', 'ƙasa'], ['asa']],
  ['Armenian', 'Ինչո՞ւ Երևան', ['ինչու', 'ԵՐԵՎԱՆ', 'Երեւան', 'երևան'], ['ւ']],
  ...['അവൻ', 'അവന്\u200d'].map((word): Example => [
    `Malayalam in ${word.length} characters`,
    word,
    ['അവൻ', 'അവന്\u200d', 'അവന'],
    ['അവൾ']
  ]),
  ['Bengali', 'হঠাত্\u200d', ['হঠাৎ'], ['ঠাৎ']],
  [
    'Thai and Lao in the order of their spelling',
    'แมว น้ำ ที่ ແມວ ນ້ຳ',
    ['\u0e40\u0e40มว', 'น\u0e4d\u0e49า', 'ท\u0e48\u0e35', '\u0ec0\u0ec0ມວ', 'ນ\u0ecd\u0ec9າ'],
    ['เมว', 'นำ', 'ที้']
  ],
  [
    'Thai that only looks the same',
    '\u0e40\u0e40มว น\u0e4d\u0e49า ท\u0e48\u0e35',
    ['แมว', 'น้ำ', 'ที่'],
    ['เมว']
  ],
  [
    'umlauts',
    'Müller-Lüdenscheidt, Bär, Größe',
    ['mueller', 'muller', 'MÜLLER', 'mue', 'luedenscheidt', 'baer', 'groesse', 'grosse'],
    ['moeller', 'ber']
  ],
  ['no umlauts', 'poet, Muller', ['müller'], ['pot', 'mueller']],
  [
    'Nordic letters',
    'Søren Ålborg Ærø',
    ['soren', 'soeren', 'sören', 'aalborg', 'alborg', 'aeroe', 'aero'],
    ['saren']
  ],
  ['a short i', 'мой чай', ['МОЙ', 'чаи\u0306'], ['мои']],
  [
    'the Arabic article',
    'اشتري الحليب والسكر للبيت وخبز',
    ['حليب', 'الحليب', 'سكر', 'السكر', 'بيت', 'البيت', 'خبز', 'الخبز'],
    ['ليب', 'كر']
  ],
  [
    'Arabic letters',
    'قهوة أحمد مصطفى مدرسه',
    ['قهوه', 'القهوة', 'احمد', 'مصطفي', 'مدرسة', 'قهـوة'],
    ['حمد']
  ],
  [
    'Persian',
    'می\u200cخواهم کتاب\u200cها ۱۴۰۵/۱۲/۱۴',
    ['میخواهم', 'می خواهم', 'می\u200cخواهم', 'كتاب', 'کتابها', '1405/12/14'],
    ['1405/14/12']
  ],
  [
    'Hebrew prefixes',
    'והחלב בבית שלומית צה״ל',
    ['חלב', 'החלב', 'בית', 'שלום', 'צהל', 'צה"ל'],
    ['לב', 'ית']
  ],
  ['Devanagari', 'ज़रूरी माँ १२०।', ['जरूरी', '\u095bरूरी', 'मां', '120'], ['रूरी', 'मी']],
  [
    'Thai digits',
    'ไข่๑๒ฟอง น้ำ ๕ ขวด',
    ['12', '๑๒', '12ฟอง', 'ไข่ 12', '5ขวด', 'น้ำ'],
    ['2', '21', '5ฟอง']
  ],
  ['full-width forms', 'Ｔｏｋｙｏ　１２３ ｶﾞｽ', ['tokyo', '123', 'がす', 'ガス'], ['かす']],
  [
    'Korean while it is typed',
    '장바구니 달걀 사과',
    [
      'ㅈ',
      '자',
      '장',
      '장ㅂ',
      '장바',
      '장바ㄱ',
      '장박',
      '장바구',
      '장바군',
      '장바구니',
      '닭',
      '달갸',
      '삭',
      '사고',
      '바구'
    ],
    ['장바ㄴ', '자바', '장박 ', '닭 사과', '장보']
  ],
  [
    'a long Korean word',
    '가나다라마바사아자차카타',
    ['가나다라마바상', '가나다라마바사앚', '가나다라마바사아잧'],
    ['가나다라마바사안']
  ],
  [
    'sequences of emoji',
    '👍🏽 👩\u200d⚕️ 🧑 🚀 🇩🇪🇸🇪 ☺︎ 1️⃣',
    ['👍', '👍🏿', '👩🏾\u200d⚕', '👩', '⚕', '🇩🇪', '🇸🇪', '☺️', '1'],
    ['🧑\u200d🚀', '🇪🇸', '👎🏽']
  ],
  [
    'characters that Unicode 14 lacks',
    'a \u{1fae9} \u{2ebf0}\u{2ebf1} \u{10d50}\u{10d71} \u{10d41}\u{10d42} \u{50000}',
    ['\u{1fae9}', '\u{2ebf1}', '\u{10d50}', '12', '\u{50000}'],
    ['\u{2ebf1}\u{2ebf0}', '\u{10d70}', '\u{50001}']
  ]
]

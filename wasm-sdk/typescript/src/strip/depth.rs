//! Refuses a text that is nested too deeply, before oxc sees it. Its parser and all later passes recurse without a limit of their own.
//!
//! This is not a parser. It splits the text into tokens, and adds a cost (a charge) for each token that can add a level to the syntax tree.
//! The charges of a statement are dropped at its end, those of an expression at a comma, and those within brackets when these close.

const BRACKETS_MAX: usize = 2_000;

/// The nesting cost of a bracket or a list of type arguments, for which the parser recurses through all its precedence levels.
const BRACKET: usize = 100;
/// The nesting cost of a token after which the parser recurses: `!`, `=`, `=>`, `new`, `if`.
const PREFIX: usize = 10;
/// The nesting cost of a token that the parser handles in a loop, and over which only the later passes recurse: `+`, `.`, a call.
const INFIX: usize = 2;

/// The highest nesting cost that is accepted. It is what the parser's stack can hold in an unoptimized build, whose frames are the largest.
const CHARGE_MAX: usize = 2 * BRACKETS_MAX * BRACKET;

/// The nesting cost so far within one pair of brackets.
#[derive(Default)]
struct Level {
    statement: usize,
    expression: usize,
    /// The number of `<` that no `>` has closed yet.
    angles: usize,
    kind: Kind,
}

#[derive(Default, Clone, Copy, PartialEq)]
enum Kind {
    /// `{…}`, or the whole text. It may contain statements.
    #[default]
    Braces,
    Plain,
    /// The parentheses of `if (…)` and similar headers, after which a statement follows.
    Condition,
    /// A `${…}` in a template literal, after which the template continues.
    Substitution,
}

/// The kind of the previous token.
#[derive(Clone, Copy, PartialEq)]
enum After {
    Operator,
    Dot,
    /// `if`, `for`, `while` or `with`.
    Header,
    Value,
    Brace,
    Semicolon,
}

struct Scanner<'a> {
    text: &'a [u8],
    at: usize,
    outer: Vec<Level>,
    level: Level,
    /// The total nesting cost of the enclosing brackets.
    base: usize,
    after: After,
    is_new_line: bool,
}

/// Checks the text's nesting depth. Returns the highest nesting cost and its offset, or an offset and a message if it is too deep.
pub(super) fn check(text: &str) -> Result<(usize, usize), (usize, String)> {
    let mut deepest = (0, 0);
    let mut scanner = Scanner {
        text: text.as_bytes(),
        at: if text.starts_with("#!") {
            text.find('\n').unwrap_or(text.len())
        } else {
            0
        },
        outer: Vec::new(),
        level: Level::default(),
        base: 0,
        after: After::Operator,
        is_new_line: false,
    };
    while let Some(&byte) = scanner.text.get(scanner.at) {
        let start = scanner.at;
        scanner.at += 1;
        if !scanner.skip_space(byte) {
            scanner.token(byte, start);
            scanner.is_new_line = false;
        }
        if scanner.outer.len() > BRACKETS_MAX {
            return Err((start, format!("more than {BRACKETS_MAX} brackets are open")));
        }
        let charge = scanner.base + scanner.level.charge();
        if charge > deepest.0 {
            deepest = (charge, start);
        }
        if charge > CHARGE_MAX || scanner.level.angles > BRACKETS_MAX {
            return Err((
                start,
                "this is nested too deeply; split it into several statements".into(),
            ));
        }
    }
    Ok(deepest)
}

fn is_word(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'$' | b'#' | b'\\')
}

impl Level {
    fn charge(&self) -> usize {
        self.statement + self.expression + self.angles * BRACKET
    }
}

impl Scanner<'_> {
    fn eat(&mut self, bytes: &[u8]) -> bool {
        let is_there = self.text[self.at..].starts_with(bytes);
        self.at += if is_there { bytes.len() } else { 0 };
        is_there
    }

    fn next(&mut self) -> Option<u8> {
        let byte = *self.text.get(self.at)?;
        self.at += 1;
        Some(byte)
    }

    /// Skips the white space or comment that `byte` begins, and returns whether it began one.
    fn skip_space(&mut self, byte: u8) -> bool {
        match byte {
            b'\n' => self.is_new_line = true,
            b' ' | b'\t' | b'\r' | 0x0b | 0x0c => {}
            b'/' if self.eat(b"/") => {
                let ends = ["\n", "\u{2028}", "\u{2029}"];
                while !ends.iter().any(|end| self.eat(end.as_bytes())) && self.next().is_some() {}
                self.is_new_line = true;
            }
            b'/' if self.eat(b"*") => while !self.eat(b"*/") && self.next().is_some() {},
            0x80.. => {
                let len = byte.leading_ones() as usize;
                let letter = str::from_utf8(&self.text[self.at - 1..][..len])
                    .ok()
                    .and_then(|text| text.chars().next());
                self.at += len - 1;
                return letter.is_some_and(|letter| letter.is_whitespace() || letter == '\u{feff}');
            }
            _ => return false,
        }
        true
    }

    fn token(&mut self, byte: u8, start: usize) {
        if is_word(byte) || byte >= 0x80 {
            while self.text.get(self.at).is_some_and(|byte| is_word(*byte)) {
                self.at += 1;
            }
            self.after = self.word(start);
            return;
        }
        if self.after == After::Semicolon {
            self.end_statement();
        }
        let is_infix = matches!(self.after, After::Value | After::Brace);
        self.after = match byte {
            b'"' | b'\'' => {
                while let Some(next) = self.next().filter(|next| *next != byte && *next != b'\n') {
                    if next == b'\\' {
                        self.next();
                    }
                }
                After::Value
            }
            b'`' => self.template(),
            b'/' if self.after != After::Value && self.regular_expression() => After::Value,
            b'(' if self.after == After::Header => self.open(Kind::Condition),
            b'(' | b'[' => self.open(Kind::Plain),
            b'{' => self.open(Kind::Braces),
            b')' | b']' | b'}' => match self.close() {
                Kind::Substitution => self.template(),
                Kind::Condition => After::Operator,
                Kind::Braces if self.level.kind == Kind::Braces => After::Brace,
                Kind::Braces | Kind::Plain => After::Value,
            },
            b';' => After::Semicolon,
            b',' => {
                self.level.expression *= usize::from(self.level.angles > 0);
                After::Operator
            }
            b'.' if !self.eat(b"..") => self.charge(INFIX, After::Dot),
            b'<' if !self.eat(b"<") && !self.eat(b"=") => {
                self.level.angles += 1;
                self.charge(INFIX, After::Operator)
            }
            b'>' => {
                self.level.angles = self.level.angles.saturating_sub(1);
                self.charge(PREFIX, After::Operator)
            }
            // `a++` and TypeScript's `a!` are values still.
            b'+' | b'-' if self.after == After::Value && !self.is_new_line && self.eat(&[byte]) => {
                self.charge(INFIX, After::Value)
            }
            b'!' if self.after == After::Value && !self.is_new_line => self.charge(PREFIX, After::Value),
            b'|' | b'&' if is_infix && self.eat(&[byte]) => self.charge(INFIX, After::Operator),
            b'+' | b'-' | b'*' | b'/' | b'%' | b'|' | b'&' | b'^' if is_infix => self.charge(INFIX, After::Operator),
            b'=' if self.eat(b">") => self.charge(2 * PREFIX, After::Operator),
            _ => self.charge(PREFIX, After::Operator),
        };
    }

    fn word(&mut self, start: usize) -> After {
        let word = &self.text[start..self.at];
        let goes_on = matches!(word, b"else" | b"catch" | b"finally");
        let is_infix = matches!(word, b"in" | b"instanceof" | b"as" | b"satisfies" | b"extends" | b"is");
        let is_over = match self.after {
            After::Dot => return After::Value,
            After::Semicolon => true,
            After::Brace => !is_infix,
            After::Value => self.is_new_line && !is_infix,
            After::Operator | After::Header => false,
        };
        if is_over && !goes_on {
            self.end_statement();
        }
        match word {
            b"if" | b"for" | b"while" | b"with" => {
                self.level.statement += PREFIX;
                After::Header
            }
            b"else" | b"do" => {
                self.level.statement += PREFIX;
                (self.level.expression, self.level.angles) = (0, 0);
                After::Operator
            }
            b"await" if self.after == After::Header => After::Header,
            b"await" | b"yield" | b"new" | b"typeof" | b"void" | b"delete" | b"return" | b"throw" | b"case"
            | b"default" | b"class" | b"keyof" | b"readonly" | b"unique" | b"infer" | b"asserts" | b"export" => {
                self.charge(PREFIX, After::Operator)
            }
            b"of" if self.level.kind == Kind::Condition && self.after != After::Operator => After::Operator,
            b"in" | b"instanceof" | b"extends" => self.charge(PREFIX, After::Operator),
            _ if is_infix => self.charge(PREFIX, After::Value),
            _ => After::Value,
        }
    }

    fn charge(&mut self, charge: usize, after: After) -> After {
        self.level.expression += charge;
        after
    }

    fn end_statement(&mut self) {
        (self.level.statement, self.level.expression, self.level.angles) = (0, 0, 0);
    }

    fn open(&mut self, kind: Kind) -> After {
        self.base += self.level.charge() + BRACKET;
        let inner = Level {
            kind,
            ..Level::default()
        };
        self.outer.push(std::mem::replace(&mut self.level, inner));
        After::Operator
    }

    fn close(&mut self) -> Kind {
        let Some(outer) = self.outer.pop() else {
            return Kind::Plain;
        };
        self.base -= outer.charge() + BRACKET;
        let inner = std::mem::replace(&mut self.level, outer);
        self.level.expression += INFIX;
        inner.kind
    }

    /// Skips to the end of a template literal, or to its next substitution.
    fn template(&mut self) -> After {
        while let Some(byte) = self.next().filter(|byte| *byte != b'`') {
            match byte {
                b'\\' => drop(self.next()),
                b'$' if self.eat(b"{") => return self.open(Kind::Substitution),
                _ => {}
            }
        }
        self.charge(INFIX, After::Value)
    }

    /// Skips the rest of a regular expression literal, if it ends on this line. Returns whether it does.
    fn regular_expression(&mut self) -> bool {
        let (start, mut is_in_class) = (self.at, false);
        // Classes nest too, under the flag `v`.
        let (mut groups, mut classes, mut deepest) = (0_usize, 0_usize, 0);
        while let Some(byte) = self.next().filter(|byte| *byte != b'\n') {
            match byte {
                b'\\' => drop(self.next()),
                b'[' => (is_in_class, classes) = (true, classes + 1),
                b']' => (is_in_class, classes) = (false, classes.saturating_sub(1)),
                b'(' if !is_in_class => groups += 1,
                b')' if !is_in_class => groups = groups.saturating_sub(1),
                b'/' if !is_in_class => {
                    self.level.expression += deepest * PREFIX;
                    return true;
                }
                _ => {}
            }
            deepest = deepest.max(groups + classes);
        }
        // The line is read again, so few of these may fit into one statement.
        self.level.statement += BRACKET * BRACKET;
        self.at = start;
        false
    }
}

/* Tells a regular expression from a division while QuickJS looks ahead for a closing bracket, which it does with tokens and no grammar.
 *
 * Tokens do not show whether the `}` of a function or a class ends a statement, so a line break decides. That is exact for the modules of a
 * bundle, where each statement begins a line and no operator does. For the text of `eval` and `Function` it is a guess. */

typedef enum {
    AHEAD_OPERAND,
    AHEAD_OPERATOR,
    AHEAD_STATEMENT,
    /* After a dot, a keyword is a name. */
    AHEAD_PROPERTY,
    /* The parentheses of `if`, `for` and the like. */
    AHEAD_HEAD,
    AHEAD_OPERATOR_OR_STATEMENT,
    /* Outside of modules, `yield` and `await` may be variables. */
    AHEAD_OPERATOR_OR_OPERAND,
} Ahead;

typedef struct {
    Ahead next;
    /* For each open bracket, what follows its closing one. */
    uint8_t after[256];
} Lookahead;

/* The current token is `/` or `/=`. */
static bool begins_regexp(JSParseState *s, const Lookahead *ahead) {
    if (ahead->next == AHEAD_OPERATOR_OR_STATEMENT) return s->got_lf;
    if (ahead->next == AHEAD_OPERATOR_OR_OPERAND) return *s->buf_ptr != ' ';
    return ahead->next != AHEAD_OPERATOR;
}

/* Returns what follows the current token. `open` has the `level` brackets that are open after it. */
static Ahead after_token(JSParseState *s, Lookahead *ahead, const char *open, size_t level) {
    Ahead here = ahead->next;
    bool is_in_parentheses = open[level - 1] == '(';
    bool follows_operand = here == AHEAD_OPERATOR || here == AHEAD_OPERATOR_OR_STATEMENT;
    if (here == AHEAD_PROPERTY && token_is_ident(s->token.val)) return AHEAD_OPERATOR;
    switch (s->token.val) {
    case '(': case '[':
        ahead->after[level - 1] = here == AHEAD_HEAD ? AHEAD_STATEMENT : AHEAD_OPERATOR;
        return AHEAD_OPERAND;
    case '{':
        ahead->after[level - 1] = here == AHEAD_STATEMENT || here == AHEAD_HEAD ? AHEAD_STATEMENT : AHEAD_OPERATOR_OR_STATEMENT;
        return AHEAD_STATEMENT;
    case ')': case ']': case '}':
        return ahead->after[level];
    case ';':
        return is_in_parentheses ? AHEAD_OPERAND : AHEAD_STATEMENT;
    case '.': case TOK_QUESTION_MARK_DOT:
        return AHEAD_PROPERTY;
    case TOK_IF: case TOK_FOR: case TOK_WHILE: case TOK_WITH: case TOK_SWITCH: case TOK_CATCH:
        return AHEAD_HEAD;
    case TOK_ELSE: case TOK_DO: case TOK_TRY: case TOK_FINALLY:
        return AHEAD_STATEMENT;
    case TOK_AWAIT:
        return here == AHEAD_HEAD ? AHEAD_HEAD : AHEAD_OPERAND;
    case TOK_INC: case TOK_DEC:
        return follows_operand && !s->got_lf ? AHEAD_OPERATOR : AHEAD_OPERAND;
    case TOK_TEMPLATE:
        return s->token.u.str.sep == '`' ? AHEAD_OPERATOR : AHEAD_OPERAND;
    case TOK_IDENT:
        if (token_is_pseudo_keyword(s, JS_ATOM_await) || token_is_pseudo_keyword(s, JS_ATOM_yield))
            return here == AHEAD_HEAD ? AHEAD_HEAD : AHEAD_OPERATOR_OR_OPERAND;
        return token_is_pseudo_keyword(s, JS_ATOM_of) && is_in_parentheses && follows_operand ? AHEAD_OPERAND : AHEAD_OPERATOR;
    default:
        return is_regexp_allowed(s->token.val) ? AHEAD_OPERAND : AHEAD_OPERATOR;
    }
}

/* The modules of a script: QuickJS loads them from the bundle, and asks it where a line came from. */
#include <string.h>

#include "engine.h"
#include "hooks.h"

/* Lines and columns count from 0. */
typedef struct { uint32_t line, column, original_line, original_column; } place;

/* Offsets are from the start of the bundle, and texts end with a zero. */
typedef struct { uint32_t name_at, code_at, code_len, places_at, places_len; } source;

static const char *base;
static const source *sources;
static uint32_t sources_len;

static const source *find(const char *name) {
    for (uint32_t i = 0; name && i < sources_len; i++)
        if (!strcmp(base + sources[i].name_at, name)) return &sources[i];
    return NULL;
}

/* Imports were resolved when the bundle was made. */
static char *resolve(JSContext *ctx, const char *from, const char *name, void *opaque) { return js_strdup(ctx, name); }

static JSModuleDef *load(JSContext *ctx, const char *name, void *opaque) {
    const source *found = find(name);
    if (!found) {
        JS_ThrowReferenceError(ctx, "'%s' is not in the module: import it with an import statement, not with import()", name);
        return NULL;
    }
    JSValue module = JS_Eval(ctx, base + found->code_at, found->code_len, name, JS_EVAL_TYPE_MODULE | JS_EVAL_FLAG_COMPILE_ONLY);
    if (JS_IsException(module)) return NULL;
    /* The context keeps it. */
    JS_FreeValue(ctx, module);
    return JS_VALUE_GET_PTR(module);
}

const char *sources_open(const uint32_t *bundle) {
    base = (const char *)bundle;
    sources_len = bundle[0];
    sources = (const source *)(bundle + 1);
    JS_SetModuleLoaderFunc(JS_GetRuntime(js), resolve, load, NULL);
    return base + sources[0].name_at;
}

static bool is_file(const source *one) { return !strncmp(base + one->name_at, "rookery:file/", 13); }

/* Data stays when files are wiped, since a match may `import()` it. */
static bool is_data(const source *one) { return !strncmp(base + one->name_at, "rookery:data/", 13); }

rookery_bytes sources_file(const char *name) {
    const source *found = find(name);
    return found && (is_file(found) || is_data(found)) ? rookery_bytes_of(base + found->code_at, found->code_len) : (rookery_bytes){0};
}

void sources_wipe_files(void) {
    for (uint32_t i = 0; i < sources_len; i++)
        if (is_file(&sources[i])) memset((char *)base + sources[i].code_at, 0, sources[i].code_len);
}

const char *rookery_code(const char *module) {
    const source *found = find(module);
    return found ? base + found->code_at : NULL;
}

/* wasm-sdk/typescript/src/glue.rs marks the glue. */
bool rookery_is_authors(const char *module) {
    const char *code = strncmp(module, "rookery:", 8) && !strstr(module, "node_modules/") ? rookery_code(module) : NULL;
    return code && strncmp(code, "/*glue*/", 8);
}

void rookery_original_place(const char *module, int *line, int *column) {
    const source *found = find(module);
    if (!found || !found->places_len || *line < 1) return;
    const place *places = (const place *)(base + found->places_at);
    uint32_t at_line = *line - 1, at_column = *column > 0 ? *column - 1 : 0, after = 0;
    for (uint32_t end = found->places_len; after < end;) {
        uint32_t middle = (after + end) / 2;
        if (places[middle].line < at_line || (places[middle].line == at_line && places[middle].column <= at_column)) after = middle + 1;
        else end = middle;
    }
    /* The last token that begins there or before; in the indentation of a line, its first. */
    bool is_before_line = after == 0 || (after < found->places_len && places[after - 1].line != at_line && places[after].line == at_line);
    const place *token = &places[is_before_line ? after : after - 1];
    *line = token->original_line + 1;
    *column = token->original_column + 1;
}

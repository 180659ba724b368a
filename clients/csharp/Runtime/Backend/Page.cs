// Lists in answers.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;

namespace Rookery
{
    /// <summary>A part of a long list.</summary>
    /// <typeparam name="T">The type of the items.</typeparam>
    public class Page<T>
    {
        internal Page(Json answer, string field, Func<Json, T> read)
        {
            Items = answer[field].ListOf(read);
            Cursor = answer["cursor"].AsStringOrNull();
        }

        /// <summary>The items of this page.</summary>
        public IReadOnlyList<T> Items { get; }

        /// <summary>Give this to the next call to get more. It is <c>null</c> on the last page.</summary>
        public string? Cursor { get; }
    }

    internal static class AnswerFields
    {
        public static IReadOnlyList<T> ListOf<T>(this Json list, Func<Json, T> read) => list.Items.Select(read).ToList();

        public static IReadOnlyList<string> Texts(this Json list) => list.ListOf(item => item.AsString());

        public static Json ToJson(this IEnumerable<string> texts) => Json.Array(texts.Select(text => (Json)text));

        /// <summary>Reads Unix milliseconds. Those beyond the calendar's range give its ends.</summary>
        public static DateTimeOffset Time(this Json time) => DateTimeOffset.FromUnixTimeMilliseconds(
            Math.Clamp(time.AsLong(), DateTimeOffset.MinValue.ToUnixTimeMilliseconds(), DateTimeOffset.MaxValue.ToUnixTimeMilliseconds()));

        /// <summary>Reads a payload that is JSON, from either encoding of frames.</summary>
        public static Json Data(this Json payload) => Machine.Frames.ReadPayload("json", payload);
    }
}

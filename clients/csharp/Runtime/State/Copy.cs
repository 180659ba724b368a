// The decoder: a channel's tables as lists of rows, to which it applies frames. It allocates only for new rows and texts, and knows nothing
// of the application's objects. After a frame that it refuses, the copy is of no use.

#nullable enable

using System;
using System.Collections.Generic;

namespace Rookery.State
{
    internal enum FrameKind { Step, Rest, CatchUp, View, Schema }

    internal sealed class WireRow
    {
        public WireRow(Table table, WireRow? parent, Key key)
        {
            (Parent, Key) = (parent, key);
            Words = new int[table.Columns.Count + table.Smooth.Count];
            Blobs = table.HasBlobs ? new object?[table.Columns.Count] : Array.Empty<object?>();
        }

        public WireRow? Parent { get; }
        public Key Key { get; }

        /// <summary>The row's raw column values, followed by the last delta of each smooth (interpolated) column.</summary>
        public int[] Words { get; }

        public object?[] Blobs { get; }

        /// <summary>The number of the last frame in which the row had a change.</summary>
        public long MovedIn { get; set; } = -1;
    }

    /// <summary>A table's rows, and what the last frame did to them.</summary>
    internal sealed class WireRows
    {
        public List<WireRow> All { get; } = new List<WireRow>();
        public List<WireRow> Removed { get; } = new List<WireRow>();
        public List<WireRow> Changed { get; } = new List<WireRow>();
        public List<WireRow> Added { get; } = new List<WireRow>();
    }

    internal sealed class Copy
    {
        public const int RowsMax = 65_536;
        private long size;

        public Copy(Layout layout)
        {
            Layout = layout;
            Tables = layout.Tables.ConvertAll(_ => new WireRows()).ToArray();
        }

        public Layout Layout { get; }
        public WireRows[] Tables { get; }

        /// <summary>The match time of the last frame, in milliseconds.</summary>
        public double Time { get; private set; }

        /// <summary>The number of the last input whose effect the rows include.</summary>
        public long N { get; private set; }

        /// <summary>How many frames have been applied. The first is always a view (a full snapshot).</summary>
        public long Frames { get; private set; }

        /// <summary>Whether the last frame was a view (a full snapshot), which does not list the removed rows.</summary>
        public bool WasView { get; private set; }

        /// <summary>Applies the body of a frame.</summary>
        /// <exception cref="FormatException">The frame is damaged.</exception>
        public void Apply(FrameKind kind, ref BitReader reader)
        {
            WasView = kind == FrameKind.View;
            if (WasView)
            {
                Time = N = size = 0;
                foreach (var rows in Tables) rows.All.Clear();
            }
            else if (Frames == 0) throw BitReader.Damaged("it comes before the view");
            Frames++;
            Time += reader.Varint();
            N += reader.Varint();
            foreach (var table in Layout.Tables)
            {
                var rows = Tables[table.Index];
                rows.Removed.Clear();
                rows.Changed.Clear();
                rows.Added.Clear();
                if (!reader.Bit()) continue;
                Remove(rows, ref reader);
                Change(table, rows, kind, ref reader);
                Add(table, rows, ref reader);
            }
            // A later table may give up the rows that an earlier one takes, so the limit holds only now.
            if (size > RowsMax) throw BitReader.Damaged("it has too many rows");
            if (reader.Left >= 8) throw BitReader.Damaged("it goes on after the last table");
        }

        private static WireRow RowAt(List<WireRow> rows, long at) =>
            at < rows.Count ? rows[(int)at] : throw BitReader.Damaged("it names a row that is not there");

        private static void ReadWhole(Table table, WireRow row, ref BitReader reader)
        {
            foreach (var column in table.Columns)
            {
                if (column.Kind == ColumnKind.Word) row.Words[column.Index] = reader.Number();
                else row.Blobs[column.Index] = ReadBlob(column.Kind, ref reader);
            }
        }

        private static object ReadBlob(ColumnKind kind, ref BitReader reader) => kind == ColumnKind.Text ? reader.Text() : (object)reader.Blob();

        private void Remove(WireRows rows, ref BitReader reader)
        {
            var count = reader.Count();
            if (count == 0) return;
            size -= count;
            var (all, from, to) = (rows.All, 0, 0);
            for (; count > 0; count--, from++)
            {
                var at = (long)from + reader.Count();
                rows.Removed.Add(RowAt(all, at));
                while (from < at) all[to++] = all[from++];
            }
            all.RemoveRange(to, from - to);
        }

        private void Change(Table table, WireRows rows, FrameKind kind, ref BitReader reader)
        {
            var at = -1L;
            for (var count = reader.Count(); count > 0; count--)
            {
                at += reader.Count() + 1L;
                var row = RowAt(rows.All, at);
                rows.Changed.Add(row);
                if (kind == FrameKind.CatchUp) ReadWhole(table, row, ref reader);
                else ReadChange(table, row, kind == FrameKind.Step && row.MovedIn == Frames - 1, ref reader);
            }
        }

        private void ReadChange(Table table, WireRow row, bool wasMoving, ref BitReader reader)
        {
            var (words, last) = (row.Words, table.Columns.Count);
            row.MovedIn = Frames;
            foreach (var column in table.Smooth)
            {
                var movement = reader.Number() + (wasMoving ? words[last] : 0);
                words[last++] = movement;
                words[column.Index] = (words[column.Index] + movement) & column.Mask;
            }
            if (!reader.Bit()) return;
            foreach (var column in table.Others)
            {
                if (!reader.Bit()) continue;
                if (column.Kind == ColumnKind.Word) words[column.Index] += reader.Number();
                else row.Blobs[column.Index] = ReadBlob(column.Kind, ref reader);
            }
        }

        private void Add(Table table, WireRows rows, ref BitReader reader)
        {
            var count = reader.Count();
            size += count;
            // A row may take no bits, so the end of the frame does not bound their number.
            if (size > 2 * RowsMax) throw BitReader.Damaged("it has too many rows");
            if (table.Parent is null && rows.All.Count + count > 1) throw BitReader.Damaged("the root has more than one row");
            for (; count > 0; count--)
            {
                var parent = table.Parent is { } above ? RowAt(Tables[above.Index].All, above.Parent is null ? 0 : reader.Count()) : null;
                var key = table.Key == KeyType.None ? default : table.Key == KeyType.Text ? (Key)reader.Text() : (Key)reader.Number();
                if (table.Key == KeyType.Index && (uint)key.Number >= RowsMax) throw BitReader.Damaged("a list is too long");
                var row = new WireRow(table, parent, key);
                ReadWhole(table, row, ref reader);
                rows.All.Add(row);
                rows.Added.Add(row);
            }
        }
    }
}

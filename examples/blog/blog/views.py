from django.db import DataError, IntegrityError
from django.shortcuts import redirect, render
from django.views.decorators.http import require_POST

from blog.forms import LogInForm, PostForm, SignUpForm
from blog.models import Post


def index(request):
    posts = Post.objects.order_by("-published").values("title", "text", "published", "author__name")[:50]
    return render(request, "blog/index.html", {"posts": posts})


def sign_up(request):
    form = SignUpForm(request.POST or None)
    if form.is_valid():
        try:
            return begin_session(request, form.save())
        except IntegrityError:
            form.add_error("name", "This name has just been taken.")
        except DataError:  # a HASHED column refuses a hash, and the mask "<secret>"
            form.add_error("password", "Choose another password.")
    return render(request, "blog/form.html", {"form": form, "action": "Sign up"})


def log_in(request):
    form = LogInForm(request.POST or None)
    if form.is_valid():
        return begin_session(request, form.author)
    return render(request, "blog/form.html", {"form": form, "action": "Log in"})


def begin_session(request, author):
    request.session.cycle_key()
    request.session.update({"author_id": author.pk, "name": author.name})
    return redirect("index")


@require_POST
def log_out(request):
    request.session.flush()
    return redirect("index")


def write(request):
    if "author_id" not in request.session:
        return redirect("log_in")
    form = PostForm(request.POST or None, instance=Post(author_id=request.session["author_id"]))
    if form.is_valid():
        form.save()
        return redirect("index")
    return render(request, "blog/form.html", {"form": form, "action": "Publish"})
